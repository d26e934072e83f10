package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/backup"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// rebuilt is what a restore has made so far, below the home's restoring.
type rebuilt struct {
	r      *restoring
	stop   func(error) // of the stores
	local  *local.DB
	chunks *chunks.Store
	files  map[string]*rebuiltFile
}

// rebuiltFile is a file of the state, of which the pieces in have are there. Each comes
// twice; one of the two is enough.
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

// objects implements takes.
func (b *rebuilt) objects(ctx context.Context, records []byte) (int, error) {
	return b.chunks.Import(ctx, records)
}

// maxState bounds the files of the state: a store of 100 GB has some 10,000.
const maxState = 1 << 20

// place is where a file of the state goes. Nothing else is taken, whatever a file says.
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

// piece implements takes.
func (b *rebuilt) piece(p backup.Piece) (err error) {
	path, ok := b.place(p.Name)
	if !ok {
		return nil // of a later version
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
	if err == nil && int64(len(f.have)) == backup.Pieces(f.size)-1 {
		err = out.Sync()
	}
	f.have[p.Number()] = err == nil
	return errors.Join(err, out.Close())
}

// whole reports whether every piece of the state is there.
func (b *rebuilt) whole() bool {
	n := 0
	for name, f := range b.files {
		if int64(len(f.have)) < backup.Pieces(f.size) {
			return false
		}
		if strings.HasPrefix(name, backupMeta) {
			n++
		}
	}
	return n > 0
}

// finish makes the chunks durable, opens the metadata, and looks for what each version needs.
func (b *rebuilt) finish(ctx context.Context) (err error) {
	if err := b.chunks.Sync(ctx); err != nil {
		return err
	}
	if w := b.r.way; w != nil && w.remedy == 0 { // what was set aside is compared once the cluster's history is here
		if err := b.local.NewHistory(w.joined.Index); err != nil {
			return err
		}
	}
	if b.whole() {
		err = b.versions(ctx)
	}
	if !b.whole() || errors.Is(err, kv.ErrDamaged) { // a file of it may be missing as a whole
		b.r.damage(errors.New("the metadata is not whole"))
		b.r.out.Versions, b.r.out.Lacking, b.r.out.Names = 0, 0, []string{}
		return os.RemoveAll(b.path("meta"))
	}
	return err
}

// versions reads the metadata and looks whether the versions that it names are whole.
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

// version looks whether a version's bytes are all there.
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

// versionName names a version as commands take it.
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
