package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/backup/archive"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// staging is a sink that builds the node's stores in the restore directory.
type rebuilt struct {
	r      *restoring
	stop   func(error) // receives fatal store errors
	local  *local.DB
	chunks *chunks.Store
	files  map[string]*rebuiltFile
}

// stagedFile tracks which pieces of a state file have been written. The archive has two copies
// of each.
type rebuiltFile struct {
	size int64
	have map[int64]bool
}

func (r *restoring) newRebuilt(stop func(error)) (*rebuilt, error) {
	b := &rebuilt{r: r, stop: stop, files: make(map[string]*rebuiltFile)}
	for _, dir := range []string{b.path("state"), b.path("identity"), b.path("local")} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
	}
	var err error
	if b.local, err = local.Open(b.path("local"), local.Options{Fatal: stop}); err != nil {
		return nil, err
	}
	b.chunks, err = chunks.Open(chunks.Options{Dir: b.path("packs"), KV: b.local.KV()})
	if err != nil {
		return nil, errors.Join(err, b.local.Close())
	}
	return b, nil
}

func (b *rebuilt) path(name string) string { return filepath.Join(b.r.home.RestoreDir(), name) }

func (b *rebuilt) close() error { return errors.Join(b.chunks.Close(), b.local.Close()) }

func (b *rebuilt) objects(ctx context.Context, records []byte) (int, error) {
	return b.chunks.Import(ctx, records)
}

// maxStateFiles limits the number of state files. A 100 GB store has about 10,000.
const maxState = 1 << 20

// destination returns the path for a state file. The archive is untrusted, so unexpected names
// are rejected.
func (b *rebuilt) place(name string) (string, bool) {
	if name == backupKey {
		return b.path(name), true
	}
	base, ok := strings.CutPrefix(name, backupMeta)
	odd := func(c rune) bool {
		return !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.ContainsRune("-_.", c))
	}
	ok = ok && base != "" && base[0] != '.' && !strings.ContainsFunc(base, odd)
	return filepath.Join(b.path("state"), base), ok
}

func (b *rebuilt) piece(p archive.Piece) (err error) {
	path, ok := b.place(p.Name)
	if !ok {
		return nil // possibly written by a newer release
	}
	f := b.files[p.Name]
	if f == nil {
		if len(b.files) == maxState {
			return errors.New("the backup has too many files")
		}
		f = &rebuiltFile{size: p.Size, have: make(map[int64]bool)}
		b.files[p.Name] = f
	}
	if f.have[p.Number()] || f.size != p.Size {
		return nil
	}
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = out.WriteAt(p.Data, p.Offset)
	if err == nil && int64(len(f.have)) == archive.Pieces(f.size)-1 {
		err = out.Sync()
	}
	f.have[p.Number()] = err == nil
	return errors.Join(err, out.Close())
}

// complete reports whether there are metadata files and no file lacks a piece.
func (b *rebuilt) whole() bool {
	n := 0
	for name, f := range b.files {
		if int64(len(f.have)) < archive.Pieces(f.size) {
			return false
		}
		if strings.HasPrefix(name, backupMeta) {
			n++
		}
	}
	return n > 0
}

// finish syncs the chunk store and checks the metadata against it. Corrupt metadata is reported
// and discarded.
func (b *rebuilt) finish(ctx context.Context) (err error) {
	if err := b.chunks.Sync(ctx); err != nil {
		return err
	}
	if w := b.r.way; w != nil && w.remedy == 0 { // the archived history is compared once the cluster's has arrived
		if err := b.local.NewHistory(w.joined.Index); err != nil {
			return err
		}
	}
	if b.whole() {
		err = b.versions(ctx)
	}
	if !b.whole() || errors.Is(err, kv.ErrDamaged) { // an entire file may be missing
		b.r.damage(errors.New("the metadata is incomplete"))
		b.r.out.Versions, b.r.out.Lacking, b.r.out.Names = 0, 0, []string{}
		return os.RemoveAll(b.path("meta"))
	}
	return err
}

// checkVersions opens the restored metadata and checks the content of every version.
func (b *rebuilt) versions(ctx context.Context) (err error) {
	st, err := store.Open(b.path("meta"), store.Options{Fatal: b.stop})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	if err := st.Restore(b.path("state")); err != nil {
		return err
	}
	m, err := meta.NewMachine(st, nil)
	if err != nil {
		return err
	}
	v := m.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	if b.r.way != nil {
		if err := b.r.way.members(v); err != nil {
			return err
		}
	}
	return eachFolder(v, func(f meta.Folder, head meta.Commit) error {
		return v.Versions(f.ID, "", head.Revision, 1, func(x meta.Version) error { return b.version(ctx, f, x) })
	})
}

// checkVersion counts x and records whether any of its content is missing.
func (b *rebuilt) version(ctx context.Context, f meta.Folder, x meta.Version) error {
	files, whole := 0, true
	for _, e := range []meta.Entry{x.Entry, x.Lost} {
		if e.Kind != meta.File {
			continue
		}
		files++
		ok, err := b.has(ctx, folder.FileOf(e))
		if err != nil {
			return err
		}
		whole = whole && ok
	}
	if files > 0 {
		b.r.out.Versions++
	}
	if !whole {
		if b.r.out.Lacking++; len(b.r.out.Names) < maxNamed {
			b.r.out.Names = append(b.r.out.Names, versionName(f, x))
		}
	}
	return context.Cause(ctx)
}

// versionName formats x in the CLI's FOLDER:PATH@REV syntax.
func versionName(f meta.Folder, x meta.Version) string {
	return fmt.Sprintf("%s:%s@%d", f.Name, x.Path, x.Revision)
}

func (b *rebuilt) has(ctx context.Context, f chunks.File) (bool, error) {
	for p, err := range b.chunks.Assemble(ctx, f, nil) {
		if errors.Is(err, chunks.ErrMissing) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		if !p.Local {
			return false, nil
		}
	}
	return true, nil
}
