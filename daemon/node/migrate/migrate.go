// Package migrate converts a home directory of format 1, whose history is keyed by path. Only the
// migrate command uses it, and no other package reads that format.
//
// It converts the metadata and leaves the rest to the daemon's usual repairs. The Raft log and the
// local store are set aside. At the next start, one node recovers the cluster and the others rejoin
// it. Each rebuilds its local store from folders.json, the packs and the synced files.
package migrate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// Options configures Run.
type Options struct {
	Home string
	// First makes the cluster continue from this node, and Rejoin makes this node join that one.
	// Exactly one must be set if the cluster has other members.
	First, Rejoin bool
	// DiscardQueue allows queued changes and held deletions to be forgotten.
	DiscardQueue bool
}

// Result describes what Run did.
type Result struct {
	// Converted is false if the home directory already had the current format.
	Converted bool `json:"converted"`
	// OldMetadata is the directory with the replaced stores, if there were any.
	OldMetadata string `json:"old_metadata,omitempty"`
}

// switching is the version in node.json while the stores are being replaced. No daemon accepts it.
const switching = -1

type migration struct {
	Options
	home, staged, archive home.Dir
	config                home.Config
	mappings              struct{ Folders []home.PendingFolder } // folders.json
}

// Run converts the home directory of a stopped node. After an error or a crash it can be repeated.
// A missing option gives home.ErrUsage, and a running daemon gives home.ErrLocked.
func Run(ctx context.Context, o Options) (Result, error) {
	h := home.Dir(o.Home)
	if _, err := h.LoadConfig(); !errors.Is(err, home.ErrOldFormat) {
		return Result{}, err
	}
	release, err := h.Lock()
	if err != nil {
		return Result{}, err
	}
	defer release()
	m := migration{Options: o, home: h, staged: home.Dir(h.Path("migrating")), archive: home.Dir(h.Path("format-1"))}
	if m.config, err = h.LoadConfig(); !errors.Is(err, home.ErrOldFormat) {
		return Result{}, err
	}
	switch {
	case m.config.Version == switching:
		err = m.checkRole()
	case !exists(h.MetaDir()) && !exists(h.LocalDir()) && !exists(h.RaftDir()): // It never ran.
		return Result{Converted: true}, h.SaveConfig(m.config)
	default:
		err = h.Guard(func(fatal func(error)) error { return m.stage(ctx, fatal) })
	}
	if err == nil {
		err = m.install()
	}
	return Result{Converted: err == nil, OldMetadata: string(m.archive)}, err
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

func (m *migration) checkRole() error {
	if m.First == m.Rejoin && len(m.config.Members) > 1 {
		return fmt.Errorf("%w: the cluster has %d nodes; use --first on exactly one of them, and --rejoin on the others", home.ErrUsage, len(m.config.Members))
	}
	return nil
}

func notReady(problem string) error {
	return api.Errorf(api.CodeFailed, "cannot migrate: %s", problem).
		WithHint("start the previous version of Lockstep, resume any paused folders, run `lockstep wait --all`, and stop it a minute later")
}

// stage writes the new stores. The previous version can use the home directory until the last step.
func (m *migration) stage(ctx context.Context, fatal func(error)) error {
	h := m.home
	if err := cmp.Or(home.ReadJSON(h.MappingsFile(), &m.mappings), m.checkStopped(), os.RemoveAll(string(m.staged))); err != nil {
		return err
	}
	committed, err := m.stageLocal(fatal)
	if err != nil {
		return err
	}
	for _, dir := range append([]string{h.MetaDir()}, h.Branches()...) {
		applied, err := convertStore(ctx, dir, m.staged.Path(filepath.Base(dir)), fatal)
		if err != nil {
			return fmt.Errorf("convert %q: %w", dir, err)
		}
		if dir == h.MetaDir() && applied < committed {
			return notReady("the metadata is behind the Raft log")
		}
	}
	original, err := os.ReadFile(h.ConfigFile())
	if err != nil {
		return err
	}
	err = cmp.Or(os.MkdirAll(string(m.archive), 0o700), atomicfile.Write(m.archive.ConfigFile(), original, 0o600), m.sync())
	if err != nil {
		return err
	}
	m.config.Version = switching
	m.config.First = false
	return home.WriteJSON(h.ConfigFile(), m.config)
}

// checkStopped refuses a node that has work left that only the previous version can finish.
func (m *migration) checkStopped() error {
	h := m.home
	if exists(m.archive.MetaDir()) {
		return fmt.Errorf("%s is left from an earlier migration; move it away", m.archive)
	}
	if _, crashed := api.ReadLastRun(m.Home); crashed {
		return notReady("the daemon did not stop cleanly")
	}
	if _, recovering := h.PendingRecover(); recovering || exists(h.Staged().ConfigFile()) || exists(h.Path("joined")) {
		return notReady("a join or recovery is unfinished")
	}
	for _, f := range m.mappings.Folders {
		for _, intentLogs := range []string{"/tmp/intents-*", "/kept/*.batch"} {
			if found, _ := fs.Glob(os.DirFS(f.Root), id.ReservedName+intentLogs); len(found) > 0 {
				return notReady(fmt.Sprintf("recently replaced files in %q have not been saved to history yet", f.Root))
			}
		}
	}
	return nil
}

// stageLocal checks the old local store, and carries over what cannot be rebuilt. It returns the
// highest log index that is known to be committed.
func (m *migration) stageLocal(fatal func(error)) (committed uint64, err error) {
	old, err := kv.Open(m.home.LocalDir(), kv.Options{Fatal: fatal})
	if err != nil {
		return 0, err
	}
	defer old.Close()
	members, notes, thin := cluster.SavedMembers{Nodes: m.config.Members}, map[string][]byte{}, map[id.Folder]bool{}
	for _, kind := range "QHSRM" {
		err = cmp.Or(err, each(old, []byte{byte(kind)}, func(k, v []byte) error {
			const unpacked = 8 // a flag in the second byte of an index row
			switch key := string(k); {
			case (kind == 'Q' || kind == 'H') && !m.DiscardQueue:
				return notReady("there are queued changes or held deletions (see --discard-queue if they can no longer be synced)")
			case kind == 'S':
				thin[id.Folder(k[1:])] = bytes.Contains(v, []byte(`"history":"thin"`))
			case kind == 'R' && v[1]&unpacked != 0 && !thin[id.Folder(k[1:])]:
				return notReady("large files are still being copied into history")
			case key == "Mmembers":
				return home.DecodeNote(v, &members)
			case strings.HasPrefix(key, "Mcommitted"):
				committed = max(committed, binary.BigEndian.Uint64(v))
			case strings.HasPrefix(key, "Mnote/takeover/"):
				notes[strings.TrimPrefix(key, "Mnote/")] = bytes.Clone(v)
			}
			return nil
		}))
	}
	m.config.Members = members.Nodes
	if err := cmp.Or(err, m.checkRole()); err != nil {
		return 0, err
	}
	if err := os.MkdirAll(m.staged.LocalDir(), 0o700); err != nil {
		return 0, err
	}
	db, err := local.Open(m.staged.LocalDir(), local.Options{Fatal: fatal})
	if err != nil {
		return 0, err
	}
	b := db.NewBatch()
	for _, f := range m.mappings.Folders {
		b.SetFolder(local.Folder{ID: f.ID, Root: f.Root, IndexLost: true})
		b.SetSettings(f.ID, f.Settings)
	}
	err = b.Commit(true)
	for name, note := range notes {
		err = cmp.Or(err, db.SetNote(name, note, true))
	}
	return committed, cmp.Or(err, db.Close())
}

// install replaces the stores with the staged ones. Every step can be repeated.
func (m *migration) install() error {
	h := m.home
	if err := os.MkdirAll(string(m.staged), 0o700); err != nil {
		return err
	}
	stores, err := os.ReadDir(string(m.staged))
	move := func(name string, from, to home.Dir) {
		if err == nil && exists(from.Path(name)) {
			err = cmp.Or(os.Rename(from.Path(name), to.Path(name)), m.sync())
		}
	}
	move("raft", h, m.archive)
	for _, s := range stores {
		move(s.Name(), h, m.archive)
		move(s.Name(), m.staged, h)
	}
	const reason = "its home directory was migrated"
	switch {
	case err != nil:
		return fmt.Errorf("install the converted metadata: %w; run the same command again", err)
	case m.Rejoin:
		if _, err = h.BeginRejoin(reason); err == nil {
			err = h.EndRecover()
		}
	default:
		err = cmp.Or(h.EndRejoin(), h.BeginRecover(reason))
	}
	if err := cmp.Or(err, m.sync(), os.Remove(string(m.staged))); err != nil {
		return err
	}
	return h.SaveConfig(m.config)
}

// sync makes a step durable.
func (m *migration) sync() (err error) {
	for _, dir := range []home.Dir{m.archive, m.home, m.staged} {
		err = cmp.Or(err, atomicfile.SyncDir(string(dir)))
	}
	return cmp.Or(err, failpoint.Hit("migrate/step"))
}
