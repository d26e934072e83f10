// Package wire is the strict, canonical msgpack encoding that commands and rows share. Each is encoded through a
// wire struct, whose field tags are the stored format. All functions are safe for concurrent use.
package wire

import (
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/lockstep-sync/lockstep/meta/history"
)

// MaxValue is the size in bytes of the largest value that must decode efficiently.
const MaxValue = 16 << 20

// ErrNewer is returned for a command, log entry or row with an unknown version, kind or field.
// A node that finds one in the log stops, because skipping it would make replicas diverge
// silently.
var ErrNewer = errors.New("written by a newer version of lockstep: upgrade this node")

// msgpackHandle encodes structs as maps keyed by field tag. The encoding is canonical, so equal
// values produce equal bytes. Decoding fails on unknown fields.
var msgpackHandle = newHandle(true)

// lenientHandle ignores unknown fields. Unpack uses it to distinguish newer data from corrupt
// data.
var lenientHandle = newHandle(false)

func newHandle(strict bool) *codec.MsgpackHandle {
	h := new(codec.MsgpackHandle)
	h.Canonical = true
	h.TimeNotBuiltin = true
	h.WriteExt = true // distinguish strings from byte slices
	h.RawToString = false
	h.ErrorIfNoField = strict
	h.ErrorIfNoArrayExpand = true
	h.MaxInitLen = MaxValue // Prescan checks the lengths; growing in steps would take quadratic time
	h.MaxDepth = 16
	return h
}

// Pack returns head followed by the encoding of v, which must point to a wire struct.
func Pack(head []byte, v any) []byte {
	p := packers.Get().(*packer)
	p.e.ResetBytes(&p.buf)
	if err := p.e.Encode(v); err != nil {
		panic(fmt.Sprintf("wire: encode %T: %v", v, err)) // wire structs always encode
	}
	out := append(make([]byte, 0, len(head)+len(p.buf)), head...)
	out = append(out, p.buf...)
	if cap(p.buf) <= maxPooledBuffer {
		packers.Put(p)
	}
	return out
}

// maxPooledBuffer is the capacity in bytes above which a packer is not returned to the pool.
const maxPooledBuffer = 64 << 10

// packer is a reusable encoder and its output buffer.
type packer struct {
	e   *codec.Encoder
	buf []byte
}

// Encoders and strict decoders are pooled because creating one costs more than encoding a row.
var (
	packers = sync.Pool{New: func() any {
		p := &packer{buf: make([]byte, 0, 512)}
		p.e = codec.NewEncoderBytes(&p.buf, msgpackHandle)
		return p
	}}
	unpackers = sync.Pool{New: func() any { return codec.NewDecoderBytes(nil, msgpackHandle) }}
)

// Unpack decodes all of b into v, which must point to a zero wire struct. It returns ErrNewer
// if b is valid apart from an unknown field.
func Unpack(b []byte, v any) error {
	if err := Prescan(b, len(b)); err != nil {
		return err
	}
	d := unpackers.Get().(*codec.Decoder)
	err := unpackWith(d, b, v)
	if err == nil {
		d.ResetBytes(nil) // do not retain b
		unpackers.Put(d)
		return nil
	}
	lenient := codec.NewDecoderBytes(nil, lenientHandle)
	if unpackWith(lenient, b, reflect.New(reflect.TypeOf(v).Elem()).Interface()) == nil {
		return fmt.Errorf("decode %T: unknown field: %w", v, ErrNewer)
	}
	return err
}

func unpackWith(d *codec.Decoder, b []byte, v any) (err error) {
	defer func() {
		if r := recover(); r != nil { // the codec panics on some malformed input
			err = fmt.Errorf("%w: decode %T: %v", history.ErrCorrupt, v, r)
		}
	}()
	d.ResetBytes(b)
	if err := d.Decode(v); err != nil {
		return fmt.Errorf("%w: decode %T: %w", history.ErrCorrupt, v, err)
	}
	if n := d.NumBytesRead(); n != len(b) {
		return fmt.Errorf("%w: decode %T: %d trailing bytes", history.ErrCorrupt, v, len(b)-n)
	}
	return nil
}
