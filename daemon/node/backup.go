package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/backup"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/transport"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// What a backup has of the home: files by these names, and objects.
const (
	backupKey  = "identity/" + transport.KeyFile
	backupMeta = "meta/" // the files of a checkpoint
)

// backupFlush bounds how long a backup waits for the changes on this disk to be committed.
const backupFlush = 15 * time.Second

// Backup implements control.Service.
func (s service) Backup(ctx context.Context, _ control.BackupRequest, start func(control.BackupInfo) io.Writer) (res control.BackupResult, err error) {
	if s.n.quorum.LogEmpty() {
		return res, control.Errorf(control.CodeFailed, "backup: this node has nothing of its cluster yet")
	}
	res.Uncommitted = s.flushAll(ctx)
	if err := os.MkdirAll(s.n.home.ScratchDir(), 0o700); err != nil {
		return res, fmt.Errorf("backup: %w", err)
	}
	dir, err := os.MkdirTemp(s.n.home.ScratchDir(), "")
	if err != nil {
		return res, fmt.Errorf("backup: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	r := s.n.beginReading() // what files alone hold may be packed, and collected, meanwhile
	defer r.end()
	all, err := s.n.allHistory()
	if err != nil {
		return res, fmt.Errorf("backup: %w", err)
	}
	r.reads(all...)
	b := &backing{n: s.n, dir: dir}
	defer func() { err = errors.Join(err, b.close()) }()
	if err := b.freeze(ctx); err != nil {
		return res, fmt.Errorf("backup: %w", err)
	}
	res.Made, res.Folders = b.info.Made, []control.BackupFolder{}
	for _, f := range b.info.Folders {
		res.Folders = append(res.Folders, control.BackupFolder{Name: f.Name, Revision: uint64(f.Revision), Files: f.Files, Size: f.Bytes})
	}
	if err := b.write(ctx, start(control.BackupInfo{Bytes: b.packs.Size()})); err != nil {
		return res, fmt.Errorf("backup: %w", err)
	}
	res.Lacking, res.Names = b.end.Lacking, b.end.Names
	return res, nil
}

// flushAll has the changes on this disk committed, so that they are in the backup, and
// names the folders where that did not succeed.
func (s service) flushAll(ctx context.Context) (left []string) {
	ctx, cancel := context.WithTimeout(ctx, backupFlush)
	defer cancel()
	led := s.n.quorum.WaitLeader(ctx) == nil
	var mu sync.Mutex // guards left
	var wg sync.WaitGroup
	for f, e := range s.n.folders.Engines() {
		wg.Go(func() {
			if led && e.Flush(ctx) == nil {
				return
			}
			if in, err := e.Info(); err == nil && in.LocalChanges == 0 {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			left = append(left, s.n.folders.Name(f))
		})
	}
	wg.Wait()
	slices.Sort(left)
	return left
}

// backing is one backup under way.
type backing struct {
	n     *Node
	dir   string
	packs *chunks.Export
	st    *store.Store
	v     *meta.View // of the state that is written
	info  backup.Info
	end   backup.End
	w     *backup.Writer
}

func (b *backing) state() string { return filepath.Join(b.dir, "state") }

// freeze takes a state of the whole node, without holding anything up. What a version needs
// was in a pack or a file before the version was committed, so the packs are looked at after
// the metadata; and before, too, for what is collected in between.
func (b *backing) freeze(ctx context.Context) error {
	links := filepath.Join(b.dir, "packs")
	if err := os.Mkdir(links, 0o700); err != nil {
		return err
	}
	b.packs = b.n.chunks.Export(links)
	if err := b.packs.Freeze(ctx); err != nil {
		return err
	}
	if err := b.n.metaStore.Checkpoint(b.state()); err != nil {
		return err
	}
	if err := b.packs.Freeze(ctx); err != nil {
		return err
	}
	var err error
	if b.st, err = store.Open(filepath.Join(b.dir, "meta"), store.Options{Log: b.n.log, Fatal: b.n.stop}); err != nil {
		return err
	}
	if err := b.st.Restore(b.state()); err != nil {
		return err
	}
	m, err := meta.NewMachine(b.st, b.n.log)
	if err != nil {
		return err
	}
	b.v = m.View()
	return b.describe()
}

func (b *backing) close() (err error) {
	if b.v != nil {
		err = b.v.Close()
	}
	if b.st != nil {
		err = errors.Join(err, b.st.Close())
	}
	return err
}

// describe fills in what the backup says of itself.
func (b *backing) describe() error {
	n := b.n
	b.info = backup.Info{
		Program: Version, Made: time.Now().UTC(), Cluster: n.cfg.Cluster, Listen: n.cfg.Listen,
		Node: backup.Member{ID: n.self, Name: n.members.Name(n.self), Address: n.cfg.Advertise},
	}
	nodes, err := b.v.Nodes()
	if err != nil {
		return err
	}
	for _, r := range nodes {
		if r.ID != n.self {
			b.info.Members = append(b.info.Members, backup.Member{ID: r.ID, Name: r.Name, Address: r.Address})
		}
	}
	kept := n.folders.Engines()
	return eachFolder(b.v, func(f meta.Folder, head meta.Commit) error {
		t, err := b.v.Totals(f.ID)
		x := backup.Folder{Name: f.Name, Revision: head.Revision, Files: int64(t.Files), Bytes: int64(t.Bytes)}
		if e := kept[f.ID]; e != nil {
			x.Path = e.Root()
		}
		b.info.Folders = append(b.info.Folders, x)
		return err
	})
}

// eachFolder calls fn for each folder that is not removed.
func eachFolder(v *meta.View, fn func(f meta.Folder, head meta.Commit) error) error {
	all, err := v.Folders()
	if err != nil {
		return err
	}
	for _, f := range all {
		if f.Removed {
			continue
		}
		head, err := v.Head(f.ID)
		if err == nil {
			err = fn(f, head)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// write writes the whole: the state, all objects, and the state again.
func (b *backing) write(ctx context.Context, out io.Writer) (err error) {
	if b.w, err = backup.NewWriter(out); err != nil {
		return err
	}
	if err := b.writeState(ctx); err != nil {
		return err
	}
	if err := failpoint.Hit("backup/state"); err != nil {
		return err
	}
	if err := b.packs.Records(ctx, b.w.Object); err != nil {
		return err
	}
	if err := failpoint.Hit("backup/packs"); err != nil {
		return err
	}
	if err := b.gather(ctx); err != nil {
		return err
	}
	if err := b.w.Flush(); err != nil {
		return err
	}
	if err := b.writeState(ctx); err != nil {
		return err
	}
	return b.w.Close(b.end)
}

func (b *backing) writeState(ctx context.Context) error {
	if err := b.w.Info(b.info); err != nil {
		return err
	}
	if err := b.writeFile(backupKey, filepath.Join(b.n.home.IdentityDir(), transport.KeyFile)); err != nil {
		return err
	}
	names, err := os.ReadDir(b.state())
	if err != nil {
		return err
	}
	for _, e := range names {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := b.writeFile(backupMeta+e.Name(), filepath.Join(b.state(), e.Name())); err != nil {
			return err
		}
	}
	return nil
}

func (b *backing) writeFile(name, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return err
	}
	return b.w.File(name, st.Size(), f)
}
