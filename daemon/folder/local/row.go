package local

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/attrs"
	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Row is a record of the synced tree. Only those fields of its Stat that detect changes are stored.
type Row = reconcile.Record

const rowVersion = 2

// Flags of an encoded row.
const (
	rowFsynced = 1 << iota
	rowUnpacked
	rowManifest
	rowOverlay
	rowAside
	rowUnchecked
)

var errRow = errors.New("corrupt row in the local index")

// AppendRow appends the encoding of r, without its location, to b.
func AppendRow(b []byte, r Row) []byte {
	var flags byte
	for i, set := range []bool{r.Fsynced, r.Unpacked, !r.Manifest.IsZero(), r.HasOverlay(), r.Aside.Path != "", r.Unchecked} {
		if set {
			flags |= 1 << i
		}
	}
	b = append(b, rowVersion, flags, byte(r.Kind), byte(r.Stat.Kind))
	b = append(b, r.ID[:]...)
	b = append(b, r.Version[:]...)
	b = append(b, r.Hash[:]...)
	if flags&rowManifest != 0 {
		b = append(b, r.Manifest[:]...)
	}
	b = fields.AppendTime(b, r.ModTime)
	b = fields.AppendTime(b, r.Stat.MTime)
	for _, n := range []int64{r.Size, r.Stat.Size, r.Stat.CTime} {
		b = binary.AppendVarint(b, n)
	}
	for _, n := range []uint64{uint64(r.Mode), uint64(r.Stat.Mode), r.Stat.Ino, r.Stat.Dev, r.File, r.Epoch, uint64(r.Unapplied)} {
		b = binary.AppendUvarint(b, n)
	}
	for _, s := range []string{r.Target, r.User, r.Group, r.Xattrs, r.RealName} {
		b = fields.AppendText(b, s)
	}
	if r.HasOverlay() {
		b = binary.AppendVarint(b, r.Overlay.Size)
		b = fields.AppendTime(b, r.Overlay.MTime)
	}
	if flags&rowAside != 0 {
		b = fields.AppendText(b, string(r.Aside.Path))
		b = binary.AppendUvarint(b, uint64(r.Aside.Mode))
	}
	return b
}

// DecodeRow is the inverse of AppendRow.
func DecodeRow(l entry.Location, b []byte) (r Row, err error) {
	d := fields.NewReader(b)
	if v := d.Byte(); v != rowVersion {
		return r, fmt.Errorf("%w: version %d", errRow, v)
	}
	flags := d.Byte()
	r.Location = l
	r.Fsynced = flags&rowFsynced != 0
	r.Unpacked = flags&rowUnpacked != 0
	r.Unchecked = flags&rowUnchecked != 0
	r.Kind = entry.Kind(d.Byte())
	r.Stat.Kind = vfs.Kind(d.Byte())
	d.Copy(r.ID[:])
	d.Copy(r.Version[:])
	d.Copy(r.Hash[:])
	if flags&rowManifest != 0 {
		d.Copy(r.Manifest[:])
	}
	r.ModTime = d.Time()
	r.Stat.MTime = d.Time()
	r.Size = d.Varint()
	r.Stat.Size = d.Varint()
	r.Stat.CTime = d.Varint()
	r.Mode = uint32(d.Uvarint())
	r.Stat.Mode = uint32(d.Uvarint())
	r.Stat.Ino = d.Uvarint()
	r.Stat.Dev = d.Uvarint()
	r.File = d.Uvarint()
	r.Epoch = d.Uvarint()
	r.Unapplied = attrs.Scope(d.Uvarint())
	r.Target = d.Text(id.MaxPath)
	r.User = d.Text(entry.MaxOwner)
	r.Group = d.Text(entry.MaxOwner)
	r.Xattrs = d.Text(entry.MaxXattrs)
	r.RealName = d.Text(id.MaxComponent)
	if flags&rowOverlay != 0 {
		r.Overlay = reconcile.Overlay{Size: d.Varint(), MTime: d.Time()}
	}
	if flags&rowAside != 0 {
		r.Aside = reconcile.Aside{Path: id.Path(d.Text(d.Len())), Mode: uint32(d.Uvarint())}
	}
	if !d.Done() {
		return Row{}, fmt.Errorf("%w: %d bytes", errRow, len(b))
	}
	return r, nil
}
