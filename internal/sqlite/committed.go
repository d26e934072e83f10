package sqlite

import (
	"bytes"
	"io"
	"os"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// IsLog reports whether a file at p that begins with start is a WAL or a journal with a header. Its
// database is then not complete without it.
func IsLog(p id.Path, start []byte) bool {
	own, _ := classify(p, bytes.NewReader(start)) // Reading from memory cannot fail.
	return own == signed && !strings.HasSuffix(string(p), shmSuffix)
}

// Committed returns the last committed state of a database, given its WAL or journal, whose path is logPath.
// It copies nothing, so neither file may change while the result is in use.
func Committed(db, log *os.File, logPath id.Path) (*io.SectionReader, error) {
	read := readJournal
	if strings.HasSuffix(string(logPath), WALSuffix) {
		read = readWAL
	}
	p, err := read(osFile{log})
	if err != nil {
		return nil, err
	}
	if p.pageSize == 0 {
		st, err := osFile{db}.Stat()
		return io.NewSectionReader(db, 0, st.Size), err
	}
	size, err := p.sizeOf(osFile{db})
	return io.NewSectionReader(patched{patch: p, db: db}, 0, size), err
}

// osFile implements file.
type osFile struct{ *os.File }

// Stat returns only the size.
func (f osFile) Stat() (vfs.Stat, error) {
	info, err := f.File.Stat()
	if err != nil {
		return vfs.Stat{}, err
	}
	return vfs.Stat{Size: info.Size()}, nil
}

// patched reads a main file as if a patch had been applied to it. It has zeros beyond the end.
type patched struct {
	patch
	db io.ReaderAt
}

// ReadAt implements io.ReaderAt.
func (p patched) ReadAt(b []byte, offset int64) (int, error) {
	for done := 0; done < len(b); {
		at := offset + int64(done)
		inPage := at % p.pageSize
		part := b[done:min(len(b), done+int(p.pageSize-inPage))]
		from := p.db
		if start, ok := p.offsets[at/p.pageSize+1]; ok {
			from = p.source
			at = start + inPage
		}
		n, err := from.ReadAt(part, at)
		if unlessEOF(err) != nil {
			return done, err
		}
		clear(part[n:])
		done += len(part)
	}
	return len(b), nil
}
