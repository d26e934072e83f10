package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// What of a home can be damaged and made anew, as its directory is called.
const (
	partLocal   = "local"
	partMeta    = "meta"
	partFolders = "folders" // folders.json
)

// damage is why a node ends that is to begin again at once, without a part of its home.
type damage struct {
	part string
	err  error
}

// Error implements error.
func (d *damage) Error() string { return fmt.Sprintf("%s is damaged: %v", d.part, d.err) }

// Unwrap returns what was found.
func (d *damage) Unwrap() error { return d.err }

// isDamage reports whether a store could not be opened, or read, for what is on the disk.
func isDamage(err error) bool {
	return errors.Is(err, kv.ErrDamaged) || errors.Is(err, store.ErrDamaged)
}

// damaged returns what a store tells that finds damage in itself: the node ends in order, and
// begins again without it.
func (n *Node) damaged(part string) func(error) {
	return func(err error) {
		select {
		case n.spoilt <- &damage{part, err}:
		default: // it is ending for that already
		}
	}
}

// awaitDamage returns the first damage that is found.
func (n *Node) awaitDamage(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case d := <-n.spoilt:
		return d
	}
}

// without sets aside the part of the home whose damage has ended a run. False: it was not that.
func (h home) without(err error, log *slog.Logger) (bool, error) {
	d, ok := errors.AsType[*damage](err)
	if !ok {
		return false, nil
	}
	to, err := h.putAside(d.part)
	if err != nil {
		return false, err
	}
	log.Error("a part of this node's home is damaged: it is set aside and made anew", "part", d.part, "now", to, "error", d.err)
	return true, nil
}

// asideTime is how the names in the directory of damaged parts begin.
const asideTime = "20060102T150405Z"

// putAside moves a part of the home to where nothing but a person removes it.
func (h home) putAside(part string) (string, error) {
	if err := os.MkdirAll(h.damaged(), 0o700); err != nil {
		return "", fmt.Errorf("set aside what is damaged: %w", err)
	}
	name := time.Now().UTC().Format(asideTime) + "-" + part
	for n := 2; ; n++ {
		to := filepath.Join(h.damaged(), name)
		if _, err := os.Lstat(to); errors.Is(err, fs.ErrNotExist) {
			if err := os.Rename(h.path(part), to); err != nil {
				return "", fmt.Errorf("set aside what is damaged: %w", err)
			}
			return to, errors.Join(atomicfile.SyncDir(h.damaged()), atomicfile.SyncDir(string(h)))
		}
		name = fmt.Sprintf("%s-%s.%d", time.Now().UTC().Format(asideTime), part, n)
	}
}

// notices say what happened to this node's data, and what is done about it.
func (n *Node) notices() []string {
	out := n.home.mended()
	if s := n.taken.notice(); s != "" {
		out = append(out, s)
	}
	if s := n.disk.notice(time.Now()); s != "" {
		out = append(out, s)
	}
	if found, mended := n.raft.SnapshotDamage(); !found.IsZero() {
		then := "a new one is being taken"
		if mended {
			then = "a sound one is in its place, and nothing was lost"
		}
		out = append(out, fmt.Sprintf("%s: a snapshot of the history was damaged on this disk; %s", found.Local().Format("2006-01-02 15:04"), then))
	}
	if err := n.raft.SnapshotError(); err != nil {
		then := "it is tried again by itself"
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) { // a disk without inodes says that too, while `df` shows space
			then = "free some space, or inodes if `df -i` shows none, and it is taken by itself"
		}
		out = append(out, fmt.Sprintf("no snapshot of the history can be taken, and its log grows meanwhile; %s: %v", then, err))
	}
	return out
}

// mended says of each part that was set aside what has happened, and what is done: of the last
// time, where there were several.
func (h home) mended() (out []string) {
	names, err := os.ReadDir(h.damaged())
	if err != nil {
		return nil // there is none
	}
	last := make(map[string]string)
	for _, n := range names { // by time
		_, part, _ := strings.Cut(n.Name(), "-")
		part, _, _ = strings.Cut(part, ".")
		last[part] = n.Name()
	}
	for _, p := range []struct{ part, what string }{
		{partLocal, "the index of this disk was damaged; it is made anew from the files here, and edits that were not sent yet are sent as the disk has them"},
		{partFolders, "the second note of where the folders are was damaged; it is written anew, and nothing was lost"},
		{partMeta, "the store of the history was damaged; it is made anew from the log and from other members"},
	} {
		name, ok := last[p.part]
		if at, err := time.Parse(asideTime, name[:min(len(name), len(asideTime))]); ok && err == nil {
			out = append(out, fmt.Sprintf("%s: %s (the damaged one is %s, yours to remove)",
				at.Local().Format("2006-01-02 15:04"), p.what, filepath.Join(h.damaged(), name)))
		}
	}
	return out
}
