package floor

import (
	"bufio"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"math/big"
	"net"
	"sync"
	"sync/atomic"
)

type kind uint8

const (
	kindDir      kind = iota // a directory; precedes its contents
	kindChunk                // the next chunk of a file
	kindFileHash             // the whole-file hash of a chunked file
	kindEnd                  // end of the data to stage
	kindInstall              // install a staged path
	kindDone
)

// record is the unit of the wire format and of the author's pack. A receiver logs only its
// header.
type record struct {
	kind       kind
	large      bool // the file has at least largeFile bytes
	last       bool // this is the file's last chunk
	compressed bool // payload is compressed with zstd
	file       uint32
	mode       fs.FileMode // permissions
	mtime      int64
	length     uint32 // uncompressed chunk size
	sum        [32]byte
	path       string
	payload    []byte // empty if the receiver has the chunk
	buf        *buffer
}

// buffer is a pooled, reference-counted payload. Allocating one per record would cost more than
// hashing it.
type buffer struct {
	b    []byte
	refs atomic.Int32
}

var buffers = sync.Pool{New: func() any { return &buffer{b: make([]byte, maxChunk+4<<10)} }}

func newBuffer() *buffer {
	b := buffers.Get().(*buffer)
	b.refs.Store(1)
	return b
}

// release drops one reference to the record's buffer.
func (r record) release() {
	if r.buf != nil && r.buf.refs.Add(-1) == 0 {
		buffers.Put(r.buf)
	}
}

const headerSize = 4 + 4 + 4 + 8 + 4 + 32 + 2 + 4

// appendHeader appends the record to b without its payload.
func (r record) appendHeader(b []byte) []byte {
	flag := func(v bool) byte {
		if v {
			return 1
		}
		return 0
	}
	le := binary.LittleEndian
	b = append(b, byte(r.kind), flag(r.large), flag(r.last), flag(r.compressed))
	b = le.AppendUint32(le.AppendUint32(b, r.file), uint32(r.mode))
	b = le.AppendUint32(le.AppendUint64(b, uint64(r.mtime)), r.length)
	b = append(b, r.sum[:]...)
	b = le.AppendUint32(le.AppendUint16(b, uint16(len(r.path))), uint32(len(r.payload)))
	return append(b, r.path...)
}

// write writes the record, using scratch to encode the header.
func (r record) write(w io.Writer, scratch *[]byte) error {
	*scratch = r.appendHeader((*scratch)[:0])
	if _, err := w.Write(*scratch); err != nil {
		return err
	}
	_, err := w.Write(r.payload)
	return err
}

func readRecord(r io.Reader) (rec record, err error) {
	var b [headerSize]byte
	if _, err := io.ReadFull(r, b[:]); err != nil {
		return rec, err
	}
	le := binary.LittleEndian
	rec = record{kind: kind(b[0]), large: b[1] == 1, last: b[2] == 1, compressed: b[3] == 1, file: le.Uint32(b[4:]),
		mode: fs.FileMode(le.Uint32(b[8:])), mtime: int64(le.Uint64(b[12:])), length: le.Uint32(b[20:]), sum: [32]byte(b[24:])}
	path, stored := int(le.Uint16(b[56:])), int(le.Uint32(b[58:]))
	rec.buf = newBuffer()
	rest := rec.buf.b[:path+stored]
	_, err = io.ReadFull(r, rest)
	rec.path = string(rest[:path])
	rec.payload = rest[path:]
	return rec, err
}

// bufferedConn sits below TLS to avoid a system call per 16 KiB TLS record. Read flushes
// pending writes. It is not safe for concurrent use.
type bufferedConn struct {
	net.Conn
	r *bufio.Reader
	w *bufio.Writer
}

func newBufferedConn(c net.Conn) *bufferedConn {
	return &bufferedConn{c, bufio.NewReaderSize(c, 128<<10), bufio.NewWriterSize(c, 128<<10)}
}

func (b *bufferedConn) Write(p []byte) (int, error) { return b.w.Write(p) }

func (b *bufferedConn) Read(p []byte) (int, error) {
	if err := b.w.Flush(); err != nil {
		return 0, err
	}
	return b.r.Read(p)
}

// link is a TLS 1.3 connection over loopback.
type link struct {
	author, receiver *tls.Conn
	out              *bufferedConn // the author's underlying connection
}

func newLink(cert tls.Certificate) (l link, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return l, err
	}
	defer listener.Close()
	to, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		return l, err
	}
	from, err := listener.Accept()
	if err != nil {
		return l, err
	}
	l.out = newBufferedConn(to)
	// Verification is skipped because the handshake is not what is being measured.
	l.author = tls.Client(l.out, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, DynamicRecordSizingDisabled: true})
	l.receiver = tls.Server(newBufferedConn(from), &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{cert}})
	handshakeErr := make(chan error, 1)
	go func() { handshakeErr <- l.receiver.Handshake() }()
	if err := l.author.Handshake(); err != nil {
		return l, fmt.Errorf("handshake: %w", err)
	}
	if err := l.out.w.Flush(); err != nil {
		return l, err
	}
	return l, <-handshakeErr
}

func newCertificate() (tls.Certificate, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, err
}
