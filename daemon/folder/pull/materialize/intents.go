package materialize

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// An intent log consists of the magic string, a version byte, a uvarint record count, the
// records, and a BLAKE3-256 checksum of everything before it. A record is the op byte followed
// by the fields in the order that encode writes them. Strings have a uvarint length prefix,
// numbers are varints or uvarints, and digests are raw bytes.
//
// The log is in .lockstep/tmp while its batch runs. If the batch displaces files, the log then
// moves to .lockstep/kept and describes them until they are swept.
const (
	intentsMagic   = "LSINTENT"
	intentsVersion = 3
	// maxIntents limits the records in a log.
	maxIntents = 1 << 22
	// maxIntentsFile limits the bytes read from a log. It allows maxIntents records of 256
	// bytes.
	maxIntentsFile = 1 << 30
	minRecord      = 40 // lower bound on the size of a record, in bytes
)

// errCorruptIntents indicates a corrupt or incompletely written intent log.
var errCorruptIntents = errors.New("corrupt intent log")

// An intent is the write-ahead record of a step.
type intent struct {
	op     op
	path   id.Path
	stage  id.Path  // opInstall: the staged entry
	kept   id.Path  // opInstall, opRemove: destination of the displaced entry
	expect vfs.Stat // expected stat of path
	new    vfs.Stat // opInstall: stat of the staged entry; opAttr, opDirMode: attributes to set
	was    entry.Entry
	wasVer Version
	// content is the hash of the file that opInstall installs. It detects writes that preserve
	// size and mtime. It is zero for other entries.
	content id.Digest
}

func encodeIntents(list []intent) []byte {
	b := make([]byte, 0, 64+len(list)*256)
	b = append(b, intentsMagic...)
	b = append(b, intentsVersion)
	b = binary.AppendUvarint(b, uint64(len(list)))
	for i := range list {
		b = list[i].encode(b)
	}
	sum := blake3.Sum256(b)
	return append(b, sum[:]...)
}

func (in *intent) encode(b []byte) []byte {
	b = append(b, byte(in.op))
	for _, p := range []id.Path{in.path, in.stage, in.kept} {
		b = fields.AppendText(b, string(p))
	}
	b = appendStat(appendStat(b, in.expect), in.new)
	w := &in.was
	b = append(b, byte(w.Kind))
	b = binary.AppendUvarint(b, uint64(w.Mode))
	b = fields.AppendTime(b, w.ModTime)
	b = binary.AppendVarint(b, w.Size)
	b = append(b, w.Hash[:]...)
	b = append(b, w.Manifest[:]...)
	b = fields.AppendText(b, w.Target)
	b = append(b, in.wasVer.ID[:]...)
	b = append(b, in.wasVer.Version[:]...)
	return append(b, in.content[:]...)
}

func appendStat(b []byte, s vfs.Stat) []byte {
	b = append(b, byte(s.Kind))
	b = binary.AppendUvarint(b, uint64(s.Mode))
	b = binary.AppendVarint(b, s.Size)
	b = fields.AppendTime(b, s.MTime)
	b = binary.AppendVarint(b, s.CTime)
	return binary.AppendUvarint(b, s.Ino)
}

// decodeIntents parses an intent log. The error wraps errCorruptIntents unless the log is
// intact but has a newer version.
func decodeIntents(b []byte) ([]intent, error) {
	const head, tail = len(intentsMagic) + 1, 32
	if len(b) < head+tail || string(b[:head-1]) != intentsMagic {
		return nil, fmt.Errorf("%w: invalid header", errCorruptIntents)
	}
	body := b[:len(b)-tail]
	if sum := blake3.Sum256(body); string(sum[:]) != string(b[len(body):]) {
		return nil, fmt.Errorf("%w: checksum mismatch", errCorruptIntents)
	}
	v := b[head-1]
	if v < intentsVersion {
		return nil, fmt.Errorf("%w: obsolete version %d", errCorruptIntents, v)
	}
	if v > intentsVersion {
		return nil, fmt.Errorf("intent log has unsupported version %d (newest supported is %d); upgrade Lockstep", v, intentsVersion)
	}
	r := fields.NewReader(body[head:])
	n := r.Uvarint()
	if n > maxIntents || n > uint64(r.Len()/minRecord) {
		return nil, fmt.Errorf("%w: invalid record count %d for %d bytes", errCorruptIntents, n, len(b))
	}
	list := make([]intent, n)
	for i := range list {
		list[i].decode(r)
	}
	if !r.Done() {
		return nil, fmt.Errorf("%w: malformed record", errCorruptIntents)
	}
	return list, nil
}

func (in *intent) decode(r *fields.Reader) {
	in.op = op(r.Byte())
	for _, p := range []*id.Path{&in.path, &in.stage, &in.kept} {
		*p = id.Path(r.Text(id.MaxPath + 256))
	}
	in.expect = readStat(r)
	in.new = readStat(r)
	w := &in.was
	w.Kind = entry.Kind(r.Byte())
	w.Mode = uint32(r.Uvarint())
	w.ModTime = r.Time()
	w.Size = r.Varint()
	r.Copy(w.Hash[:])
	r.Copy(w.Manifest[:])
	w.Target = r.Text(1 << 16)
	r.Copy(in.wasVer.ID[:])
	r.Copy(in.wasVer.Version[:])
	r.Copy(in.content[:])
	if in.op < opRemove || in.op > opDirMode || w.Kind > entry.Symlink || in.path.Check() != nil {
		r.Fail()
	}
}

func readStat(r *fields.Reader) (s vfs.Stat) {
	s.Kind = vfs.Kind(r.Byte())
	s.Mode = uint32(r.Uvarint())
	s.Size = r.Varint()
	s.MTime = r.Time()
	s.CTime = r.Varint()
	s.Ino = r.Uvarint()
	return s
}

// writeIntents durably writes an intent log to p, which must not exist.
func writeIntents(fsys vfs.FS, p id.Path, list []intent) error {
	h, err := fsys.Create(p, 0o600)
	if err != nil {
		return fmt.Errorf("write intent log: %w", err)
	}
	_, err = h.WriteAt(encodeIntents(list), 0)
	if err == nil {
		// If only the name survives a power loss, the checksum tells Recover that no step has run.
		err = syncTogether(h.Sync, func() error { return fsys.SyncDir(p.Dir()) })
	}
	err = closeAfter(h, err)
	if err != nil {
		_ = fsys.Unlink(p) // No step has run, so a stray log is harmless.
		return fmt.Errorf("write intent log: %w", err)
	}
	return nil
}

func readIntents(fsys vfs.FS, p id.Path) ([]intent, error) {
	h, err := fsys.Open(p)
	if err != nil {
		return nil, fmt.Errorf("read intent log: %w", err)
	}
	b, err := io.ReadAll(io.LimitReader(h, maxIntentsFile+1))
	err = closeAfter(h, err)
	if err != nil {
		return nil, fmt.Errorf("read intent log %q: %w", p, err)
	}
	list, err := decodeIntents(b)
	if err != nil {
		return nil, fmt.Errorf("read intent log %q: %w", p, err)
	}
	return list, nil
}

// closeAfter closes h. It returns err, the result of using h, or else the error of closing.
func closeAfter(h vfs.Handle, err error) error {
	closeErr := h.Close()
	if err != nil {
		return err
	}
	return closeErr
}
