package node

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const (
	keyHistory = "history" // the setting of a folder on one node

	thinnedKey = "thinned" // a note in the local store: packs hold what clones do, until a collection
)

const (
	// thinEvery is how often a node looks whether much was packed that its thin folders hold too: from
	// thinGrowth on that is cleared away, and every retainEvery in any case.
	thinEvery  = 5 * time.Minute
	thinGrowth = 256 << 20
)

// thinOut has thin folders take their space once, until ctx ends.
func (n *Node) thinOut(ctx context.Context) error {
	every := time.NewTicker(thinEvery)
	defer every.Stop()
	var last time.Time
	var size int64 // of the packs, then
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-every.C:
		}
		now, err := n.chunks.PackBytes()
		if err == nil && now < size+thinGrowth && time.Since(last) < retainEvery {
			size = min(size, now)
			continue
		}
		if err == nil {
			err = n.keepThin(ctx)
		}
		if err != nil && ctx.Err() == nil {
			n.log.Warn("keep folders thin", "error", err)
		}
		last = time.Now()
		if size, err = n.chunks.PackBytes(); err != nil {
			size = now
		}
	}
}

// canThin refuses history=thin where a folder's disk and this node's home share no blocks, and nobody else
// keeps old versions.
func (n *Node) canThin(ctx context.Context, f id.Folder) error {
	e := n.folders.Engine(f)
	if e == nil {
		return nil // refused elsewhere
	}
	err := e.CanThin()
	if errors.Is(err, vfs.ErrNotSupported) {
		if n.hasKeeper(ctx, f) {
			return nil
		}
		return control.Errorf(control.CodeFailed, "set folder: history=thin: the disk of %s and this node's home %s cannot share blocks, and no other member that is online keeps the folder with history=full; nothing was set", e.Root(), n.home).
			WithHint("it needs both on one xfs (with reflink=1) or btrfs filesystem, or a member that keeps all; with --accept-loss it needs neither, and what only this folder holds is gone when you write over it")
	}
	if err != nil {
		return control.Errorf(control.CodeFailed, "set folder: history=thin: %w", err)
	}
	return nil
}

// makeThin gives the files of thin folders clones, and gives up the clones of what no thin folder's disk
// holds any more. It returns how many bytes packs hold beside a new clone.
func (n *Node) makeThin(ctx context.Context) (bytes int64, err error) {
	var thin []*folder.Engine
	for _, e := range n.folders.Engines() {
		if e.Thin() {
			thin = append(thin, e)
		}
	}
	var errs []error
	for _, e := range thin {
		vfs.Gently(func() {
			got, err := e.MakeThin(ctx)
			bytes, errs = bytes+got, append(errs, err)
		})
	}
	if bytes > 0 {
		errs = append(errs, n.local.SetNote(thinnedKey, []byte{1}, false))
	}
	now := &onDisks{list: func(fn func(chunks.File) error) error {
		for _, e := range thin {
			if err := e.ThinRecords(fn); err != nil {
				return err
			}
		}
		return nil
	}}
	dropped := 0
	vfs.Gently(func() { dropped, err = n.chunks.DropClones(ctx, now.has, n.home.CheckSpace) })
	if errors.Is(err, chunks.ErrCollecting) {
		err = nil // next time
	}
	if bytes > 0 || dropped > 0 {
		n.log.Info("folders were made thin", "cloned", bytes, "dropped", dropped)
	}
	return bytes, errors.Join(append(errs, err)...)
}

// onDisks are the contents that some folders' disks are known to hold, by their first bytes: two that are
// alike only keep a clone for longer.
type onDisks struct {
	list func(func(chunks.File) error) error
	read bool
	all  []uint64
}

// has reads the records when it is first asked, so that a clone which was there before has its record.
func (o *onDisks) has(f chunks.File) (bool, error) {
	if !o.read {
		err := o.list(func(f chunks.File) error {
			o.all = append(o.all, firstBytes(f))
			return nil
		})
		if err != nil {
			return false, err
		}
		slices.Sort(o.all)
		o.read = true
	}
	_, found := slices.BinarySearch(o.all, firstBytes(f))
	return found, nil
}

func firstBytes(f chunks.File) uint64 { return binary.BigEndian.Uint64(f.Content[:]) }

// keepThin is makeThin, and frees what is in packs beside a clone, or is old and kept elsewhere.
func (n *Node) keepThin(ctx context.Context) error {
	_, terr := n.makeThin(ctx)
	due, err := n.local.Note(thinnedKey)
	if err == nil && (len(due) > 0 || n.folders.AnyThin()) {
		if _, _, err = n.collect(ctx, control.GCRequest{}); err != nil {
			err = fmt.Errorf("free what clones and other members hold: %w", err)
		}
	}
	return errors.Join(terr, err)
}
