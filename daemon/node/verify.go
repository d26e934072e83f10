package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// The steps of a verification, in their order: what a version names is looked for once it is known
// what the disk has lost.
const (
	stepFiles    = "files"
	stepPacks    = "packs"
	stepIndex    = "index"
	stepHistory  = "history"
	stepContents = "contents"
)

// progressEvery is how often who waits hears how far it is.
const progressEvery = 200 * time.Millisecond

// readSoFar is how far a verification is.
type readSoFar struct {
	Step   string    `json:"step"`
	Folder id.Folder `json:"folder"` // done are the ones before it, and of it what follows says
	Path   []byte    `json:"path,omitempty"`
	Pack   uint32    `json:"pack,omitempty"`
	Clone  uint64    `json:"clone,omitempty"`
	// Indexed are the objects of each pack that were found where the index says.
	Indexed map[uint32]int `json:"indexed,omitempty"`
	Read    int64          `json:"read"` // bytes
}

// verification reads what this node keeps, once.
type verification struct {
	n      *Node
	only   *meta.Folder // nil: everything
	repair bool
	most   int // versions that lack something are kept in mind at once: maxLost, or what a test says
	rate   pacer
	at     readSoFar
	// keep, if not nil, is told how far it is: it can go on from there.
	keep func(readSoFar) error
	emit func(control.VerifyItem) error

	// anew: the history is wrong, and is taken anew from the others once all was looked at.
	anew bool

	res   control.VerifyResult
	found []control.VerifyProblem // that are not mended, the first of them
	packs []control.VerifyProblem // that wait for what was lost to be sought

	mu    sync.Mutex // guards what follows, and emit
	doing string
	total int64
	told  time.Time
}

// maxFound bounds the problems that are remembered.
const maxFound = 100

// run goes on from v.at to the end.
func (v *verification) run(ctx context.Context) error {
	all, err := v.folders()
	if err != nil {
		return err
	}
	if v.at.Indexed == nil {
		v.at.Indexed = make(map[uint32]int)
	}
	for _, s := range []struct {
		name string
		do   func(context.Context) error              // of the whole node
		each func(context.Context, meta.Folder) error // of a folder
	}{
		{stepFiles, nil, v.files}, {stepPacks, v.allPacks, nil}, {stepIndex, v.index, nil},
		{stepHistory, nil, v.history}, {stepContents, nil, v.contents},
	} {
		if v.at.Step != "" && v.at.Step != s.name || s.each == nil && v.only != nil {
			continue
		}
		if v.at.Step == "" {
			v.at.Folder = id.Folder{}
		}
		v.at.Step = s.name
		if err := v.step(); err != nil {
			return err
		}
		if s.do != nil {
			err = s.do(ctx)
		}
		for _, f := range all {
			if s.each == nil || err != nil || strings.Compare(f.ID.String(), v.at.Folder.String()) < 0 {
				continue
			}
			if f.ID != v.at.Folder {
				v.at.Folder, v.at.Path = f.ID, nil
			}
			v.say(s.name + " of " + f.Name)
			err = s.each(ctx, f)
		}
		if err != nil {
			return err
		}
		v.at.Step, v.at.Path = "", nil
	}
	return v.behind(all)
}

// folders lists what is looked at, in the order of the IDs, and measures it.
func (v *verification) folders() (out []meta.Folder, err error) {
	view := v.n.machine.View()
	defer func() { err = errors.Join(err, view.Close()) }()
	all, err := view.Folders()
	if err != nil {
		return nil, err
	}
	for _, f := range all {
		if v.only != nil && v.only.ID != f.ID {
			continue
		}
		out = append(out, f)
		if v.n.folders.Engine(f.ID) == nil {
			continue
		}
		t, err := view.Totals(f.ID)
		if err != nil {
			return nil, err
		}
		v.total += int64(t.Bytes)
	}
	if v.only != nil {
		return out, nil
	}
	names, err := os.ReadDir(v.n.home.PacksDir())
	if err != nil {
		return nil, err
	}
	clones, _ := os.ReadDir(v.n.home.ClonesDir()) // mostly there are none
	for _, e := range append(names, clones...) {
		if st, err := e.Info(); err == nil {
			v.total += st.Size()
		}
	}
	return out, nil
}

// behind notes of which folders the disk lacks newer versions.
func (v *verification) behind(all []meta.Folder) error {
	for _, f := range all {
		e := v.n.folders.Engine(f.ID)
		if e == nil {
			continue
		}
		in, err := e.Info()
		if err != nil {
			return err
		}
		if n := in.PendingFiles + in.Left + in.Skipped; n > 0 || in.OnDisk < in.Head.Revision {
			v.res.Behind = append(v.res.Behind, control.VerifyBehind{Folder: f.Name, Paths: n, OnDisk: uint64(in.OnDisk), Head: uint64(in.Head.Revision)})
		}
	}
	return nil
}

// pace is told of all that is read.
func (v *verification) pace(ctx context.Context, n int64) error {
	if err := v.rate.wait(ctx, n); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.at.Read += n
	return v.progress()
}

// progress tells who waits, now and then. mu is held.
func (v *verification) progress() error {
	if v.emit == nil || time.Since(v.told) < progressEvery {
		return nil
	}
	v.told = time.Now()
	return v.emit(control.VerifyItem{Progress: &control.VerifyProgress{Doing: v.doing, Done: v.at.Read, Total: max(v.total, v.at.Read)}})
}

func (v *verification) say(doing string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.doing = doing
}

// step keeps how far it is.
func (v *verification) step() error {
	if v.keep == nil {
		return nil
	}
	v.mu.Lock()
	at := v.at
	v.mu.Unlock()
	return v.keep(at)
}

// problem tells of one.
func (v *verification) problem(p control.VerifyProblem) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.res.Problems++
	if !p.Mended {
		v.res.Left++
		if len(v.found) < maxFound {
			v.found = append(v.found, p)
		}
	}
	if v.emit == nil {
		return nil
	}
	return v.emit(control.VerifyItem{Problem: &p})
}

// files compares the disk with what was recorded of it.
func (v *verification) files(ctx context.Context, f meta.Folder) error {
	e := v.n.folders.Engine(f.ID)
	if e == nil {
		return nil // it is not kept here
	}
	err := e.Verify(ctx, folder.VerifyOptions{
		After: id.Path(v.at.Path), Repair: v.repair, Pace: v.pace,
		Page: func(p folder.VerifiedPage) error {
			v.res.Files, v.res.Bytes, v.res.Changed = v.res.Files+p.Files, v.res.Bytes+p.Bytes, v.res.Changed+p.Changed
			v.mu.Lock()
			v.at.Path = []byte(p.Last)
			v.mu.Unlock()
			return v.step()
		},
		Found: func(d folder.DamagedFile) error {
			p := control.VerifyProblem{Part: control.PartFile, Folder: f.Name, Message: d.Reason, Mended: d.Mended, Note: d.Why}
			p.Path, p.PathB64 = control.EncodePath(string(d.Path))
			switch {
			case d.Mended && d.Aside != "":
				aside, _ := control.EncodePath(string(d.Aside))
				p.Note = "the committed version is in its place; what it held is in " + aside
			case d.Mended:
				p.Note = "the committed version is in its place"
			case d.Why != "":
				p.Note = d.Why + v.n.asked()
			}
			return v.problem(p)
		},
	})
	if err != nil && ctx.Err() == nil && !home.IsCorrupt(err) {
		return v.problem(control.VerifyProblem{Part: control.PartFile, Folder: f.Name, Message: fmt.Sprintf("its files cannot be compared: %v", err)})
	}
	return err
}

// allPacks reads every pack.
func (v *verification) allPacks(ctx context.Context) (err error) {
	vfs.Gently(func() {
		for {
			var c chunks.PackCheck
			var ok bool
			v.say("packs")
			if c, ok, err = v.n.chunks.VerifyPack(ctx, v.at.Pack, v.pace); err != nil || !ok {
				return
			}
			if err = v.onePack(c); err != nil {
				return
			}
		}
	})
	if err != nil {
		return err
	}
	return v.clones(ctx)
}

// clones reads the clones of thin folders.
func (v *verification) clones(ctx context.Context) (err error) {
	v.say("clones")
	lost, damaged := 0, 0
	vfs.Gently(func() {
		for {
			n, bad, ok, verr := v.n.chunks.VerifyClone(ctx, v.at.Clone, v.pace)
			if bad > 0 {
				lost, damaged = lost+bad, damaged+1
			}
			if err = verr; err != nil || !ok {
				return
			}
			v.mu.Lock()
			v.at.Clone = n
			v.mu.Unlock()
			if err = v.step(); err != nil {
				return
			}
		}
	})
	if damaged > 0 {
		v.packs = append(v.packs, control.VerifyProblem{Part: control.PartPack, Pack: "clones", Message: fmt.Sprintf("%s damaged, with %s that history needs", plural(damaged, "clone"), plural(lost, "piece"))})
	}
	return err
}

func (v *verification) onePack(c chunks.PackCheck) error {
	v.res.Packs, v.res.Objects = v.res.Packs+1, v.res.Objects+c.Objects
	if c.Header {
		p := control.VerifyProblem{Part: control.PartPack, Pack: c.Name(), Message: "its header is damaged; all that it holds can be read"}
		if v.repair {
			if err := v.n.chunks.MendHeader(c.Pack); err != nil {
				return err
			}
			p.Mended, p.Note = true, "it is written anew"
		}
		if err := v.problem(p); err != nil {
			return err
		}
	}
	if c.Lost > 0 {
		v.packs = append(v.packs, control.VerifyProblem{Part: control.PartPack, Pack: c.Name(), Message: fmt.Sprintf("%s damaged, with %s that history needs", plural(c.Damaged, "place"), plural(c.Lost, "piece"))})
	}
	v.mu.Lock()
	v.at.Pack, v.at.Indexed[c.Pack] = c.Pack, c.Indexed
	v.mu.Unlock()
	return v.step()
}

// index compares the index with the packs, reads the node's tables, and has what was lost brought back.
func (v *verification) index(ctx context.Context) error {
	v.say("index")
	lost, err := v.n.chunks.VerifyIndex(ctx, v.at.Indexed)
	if err != nil {
		return err
	}
	if lost > 0 {
		v.packs = append(v.packs, control.VerifyProblem{Part: control.PartIndex, Message: plural(lost, "piece") + " not where the index says"})
	}
	if err := v.n.local.KV().Verify(ctx, v.pace); err != nil {
		return err
	}
	db, release := v.n.metaStore.Acquire()
	err = db.Verify(ctx, v.pace)
	release()
	if err != nil {
		return err
	}
	return v.mendPacks(ctx)
}

// tables tells of damage in the node's own tables: with it the node ends, and begins again without them.
func (v *verification) tables(err error) error {
	return v.problem(control.VerifyProblem{
		Part: control.PartIndex, Message: fmt.Sprintf("a table of this node is damaged: %v", err),
		Note: "it is set aside and made anew now, by the node itself; verify again once `lockstep status` says that it was",
	})
}

// mendPacks has what packs have lost brought back, which the node does by itself too, and tells of it.
func (v *verification) mendPacks(ctx context.Context) error {
	if len(v.packs) == 0 {
		return nil
	}
	v.say("bring back what was lost")
	left, err := v.n.mendOnce(ctx)
	if err != nil {
		return err
	}
	for _, p := range v.packs {
		p.Mended, p.Note = left == 0, "all of it is back, from the files here and from other members; the pack stays as it is"
		if left > 0 {
			p.Note = plural(left, "piece") + " of all that was lost nowhere to be had" + v.n.asked()
		}
		if err := v.problem(p); err != nil {
			return err
		}
	}
	v.packs = nil
	return nil
}

// asked says which members were asked, and which could not be.
func (n *Node) asked() string {
	var on, off []string
	for _, m := range n.members.Records() {
		switch {
		case m.ID == n.self:
		case n.peers.Online(m.ID):
			on = append(on, m.Name)
		default:
			off = append(off, m.Name)
		}
	}
	slices.Sort(on)
	slices.Sort(off)
	out := " (no other member is online"
	if len(on) > 0 {
		out = " (asked: " + strings.Join(on, ", ")
	}
	if len(off) > 0 {
		out += "; offline: " + strings.Join(off, ", ")
	}
	return out + ")"
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// pacer bounds how fast something is read, in bytes a second; 0 is no limit.
type pacer struct {
	rate int64
	mu   sync.Mutex
	next time.Time // when what was read so far was due
}

func (p *pacer) wait(ctx context.Context, n int64) error {
	if p.rate <= 0 {
		return context.Cause(ctx)
	}
	p.mu.Lock()
	now := time.Now()
	if p.next.Before(now) {
		p.next = now
	}
	p.next = p.next.Add(time.Duration(float64(n) / float64(p.rate) * float64(time.Second)))
	rest := p.next.Sub(now)
	p.mu.Unlock()
	t := time.NewTimer(rest)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-t.C:
		return nil
	}
}
