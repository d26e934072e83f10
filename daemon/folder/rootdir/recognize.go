package rootdir

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// These errors say why a read-only directory is not the one that was synced. Both wrap watcher.ErrRootMissing.
var (
	ErrEmpty     = fmt.Errorf("%w: the read-only directory is empty", watcher.ErrRootMissing)
	ErrOtherDisk = fmt.Errorf("%w: the read-only directory has other files", watcher.ErrRootMissing)
)

// volume describes the disk that is mounted at a directory.
type volume struct {
	// mount stays the same while the disk stays mounted. Another disk may get the same value later.
	mount string
	// proof is a value that the directory of no other disk has. It may change although the disk
	// is the same, which only costs a look at the files.
	proof string
	// posix is true if the filesystem is known to store modes, ctimes and inode numbers.
	posix bool
}

// proofFile in the annex has the volume.proof that was last recognized.
const proofFile = id.ReservedName + "/volume"

func (d Dir) remember(v volume) error {
	if err := atomicfile.Write(filepath.Join(d.annex, proofFile), []byte(v.proof), 0o600); err != nil {
		return fmt.Errorf("record the disk of %s: %w", d.Path, err)
	}
	return nil
}

func (d Dir) remembers(v volume) bool {
	proof, err := atomicfile.ReadSmall(filepath.Join(d.annex, proofFile))
	return err == nil && string(proof) == v.proof
}

// recognizer opens a read-only directory only if it is the one that a folder's rows describe. That is
// so if the system proves it, or else if it still has most of a sample of the synced files.
type recognizer struct {
	dir    Dir
	db     *local.DB
	folder id.Folder
	mu     sync.Mutex // lets one caller read the sample for all
}

func (r *recognizer) open() (vfs.FS, error) {
	f, mounted, err := r.dir.open()
	if err != nil {
		return nil, err
	}
	if err := r.recognize(f, mounted); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (r *recognizer) recognize(f *annexedFS, mounted volume) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	proven := r.dir.remembers(mounted)
	if proven && mounted.posix {
		return nil
	}
	// A card that is pulled out stays mounted, and FAT then lists nothing instead of failing.
	empty, err := vfs.EveryName(f.source, "", func(string) bool { return false })
	if err != nil {
		return err
	}
	if proven && !empty {
		return nil
	}
	sample, err := r.sample()
	if err != nil {
		return err
	}
	switch {
	case proven && len(sample) == 0:
		return nil
	case empty:
		return ErrEmpty
	case !hasMost(f, sample):
		return ErrOtherDisk
	}
	return r.dir.remember(mounted)
}

const (
	// sampleSize is the number of synced files that are looked for.
	sampleSize = 31
	// maxWeight is the size in bytes up to which a larger file counts for more. The small files that
	// a camera puts on every card therefore prove little, and one deleted video disproves little.
	maxWeight = 1 << 20
	// maxRead is the size in bytes above which a file is compared by its size and time instead of its content.
	maxRead = 16 << 20
)

// witness is a synced entry that the right disk is likely to have.
type witness struct {
	path id.Path
	row  local.Row
	rank id.Digest // spreads the sample evenly over the tree
}

func (w witness) weight() int64 { return 1 + min(w.row.Size, maxWeight) }

// sample chooses the witnesses. Cards share their directories, so those count only if there are no files.
func (r *recognizer) sample() ([]witness, error) {
	var files, others []witness
	err := r.db.Below(r.folder, "", func(p id.Path, row local.Row) error {
		w := witness{path: p, row: row, rank: id.Sum([]byte(p))}
		switch {
		case row.OffDisk(), p == ignore.Name: // The ignore file may be in the annex.
		case row.Stat.Kind == vfs.File:
			files = addRanked(files, w)
		default:
			others = addRanked(others, w)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the synced files of %s: %w", r.dir.Path, err)
	}
	if len(files) == 0 {
		return others, nil
	}
	return files, nil
}

// addRanked adds w to a sorted list, and keeps the sampleSize lowest ranks.
func addRanked(list []witness, w witness) []witness {
	i, _ := slices.BinarySearchFunc(list, w, func(a, b witness) int { return bytes.Compare(a.rank[:], b.rank[:]) })
	list = slices.Insert(list, i, w)
	return list[:min(len(list), sampleSize)]
}

// hasMost reports whether f has more than half of the sample by weight. Any disk passes for an empty
// sample, because nothing could be taken for deleted.
func hasMost(f *annexedFS, sample []witness) bool {
	var total, found, missing int64
	for _, w := range sample {
		total += w.weight()
	}
	for _, w := range sample {
		if w.isOn(f) {
			found += w.weight()
		} else {
			missing += w.weight()
		}
		if 2*found > total {
			return true
		}
		if 2*missing >= total {
			return false
		}
	}
	return true
}

// isOn reports whether f has the entry. One that cannot be read counts as missing.
func (w witness) isOn(f *annexedFS) bool {
	st, err := f.source.Lstat(w.path)
	switch {
	case err != nil, st.Kind != w.row.Stat.Kind:
		return false
	case st.Kind != vfs.File:
		return true
	case st.Size != w.row.Stat.Size:
		return false
	case st.Size > maxRead:
		return st.MTime == w.row.Stat.MTime
	}
	content, err := readFile(f.source, w.path, st.Size)
	return err == nil && id.Sum(content) == w.row.Hash
}

func readFile(f vfs.FS, p id.Path, size int64) ([]byte, error) {
	h, err := f.Open(p)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	content := make([]byte, size)
	_, err = io.ReadFull(h, content)
	return content, err
}

func examineError(path string, err error) error {
	return &fs.PathError{Op: "examine", Path: path, Err: err}
}
