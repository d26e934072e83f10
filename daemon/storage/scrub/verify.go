package scrub

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/integrity"
	"github.com/lockstep-sync/lockstep/daemon/home/quarantine"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// These are the steps of a verification, in order. Contents are checked last, once all lost objects are known. The
// names are saved in the cursor, so they must not change.
const (
	stepFiles    = "files"
	stepPacks    = "packs"
	stepIndex    = "index"
	stepHistory  = "history"
	stepContents = "contents"
)

// progressInterval is the minimum time between progress reports.
const progressInterval = 200 * time.Millisecond

// cursor is the position from which a verification can resume.
type cursor struct {
	Step   string    `json:"step"`
	Folder id.Folder `json:"folder"` // current folder; those with lower IDs are done
	Path   []byte    `json:"path,omitempty"`
	Pack   uint32    `json:"pack,omitempty"`
	Clone  uint64    `json:"clone,omitempty"`
	// Indexed counts, per pack, the objects found at their indexed location.
	Indexed map[uint32]int `json:"indexed,omitempty"`
	Read    int64          `json:"read"` // bytes
}

// verification is a single pass over the node's data.
type verification struct {
	scrubber    *Scrubber
	only        *meta.Folder // nil to verify the whole node
	repair      bool
	repairBatch int // overrides Options.RepairBatch if not zero
	rate        pacer
	at          cursor
	// save, if not nil, receives each position from which the pass can resume.
	save func(cursor) error
	emit func(api.VerifyItem) error

	// rejoin is set if the node must rejoin after the pass to replace a corrupt history.
	rejoin bool

	res          api.VerifyResult
	found        []api.VerifyProblem // the first unrepaired problems
	packProblems []api.VerifyProblem // reported after a repair has been attempted

	mu           sync.Mutex // guards the fields below and calls to emit
	activity     string
	total        int64
	lastProgress time.Time
}

// maxFound limits the problems that are remembered.
const maxFound = 100

// run verifies everything from v.at onwards.
func (v *verification) run(ctx context.Context) error {
	all, err := v.listFolders()
	if err != nil {
		return err
	}
	if v.at.Indexed == nil {
		v.at.Indexed = make(map[uint32]int)
	}
	for _, s := range []struct {
		name string
		do   func(context.Context) error              // for node-wide steps
		each func(context.Context, meta.Folder) error // for per-folder steps
	}{
		{stepFiles, nil, v.checkFiles}, {stepPacks, v.checkPacks, nil}, {stepIndex, v.checkIndex, nil},
		{stepHistory, nil, v.checkHistory}, {stepContents, nil, v.checkContents},
	} {
		finished := v.at.Step != "" && v.at.Step != s.name // done before the pass was interrupted
		outOfScope := s.each == nil && v.only != nil
		if finished || outOfScope {
			continue
		}
		if v.at.Step == "" {
			v.at.Folder = id.Folder{}
		}
		v.at.Step = s.name
		if err := v.saveCursor(); err != nil {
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
				v.at.Folder = f.ID
				v.at.Path = nil
			}
			v.setActivity(s.name + " of " + f.Name)
			err = s.each(ctx, f)
		}
		if err != nil {
			return err
		}
		v.at.Step = ""
		v.at.Path = nil
	}
	for _, f := range all {
		if err := v.countCopies(ctx, f); err != nil {
			return err
		}
	}
	return v.reportBehind(all)
}

// listFolders returns the folders to verify in ID order and computes v.total.
func (v *verification) listFolders() (out []meta.Folder, err error) {
	view := v.scrubber.machine.View()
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
		if v.scrubber.folders.Engine(f.ID) == nil {
			continue
		}
		t, err := view.In(f.ID).Totals()
		if err != nil {
			return nil, err
		}
		v.total += int64(t.Bytes)
	}
	if v.only != nil {
		return out, nil
	}
	packs, err := v.scrubber.chunks.PackBytes()
	if err != nil {
		return nil, err
	}
	v.total += packs
	clones, _ := os.ReadDir(v.scrubber.home.ClonesDir()) // the directory usually does not exist
	for _, e := range clones {
		if st, err := e.Info(); err == nil {
			v.total += st.Size()
		}
	}
	return out, nil
}

// reportBehind records the folders whose files are older than the head.
func (v *verification) reportBehind(all []meta.Folder) error {
	for _, f := range all {
		e := v.scrubber.folders.Engine(f.ID)
		if e == nil {
			continue
		}
		in, err := e.Inspect().Info()
		if err != nil {
			return err
		}
		if n := in.PendingFiles + in.Left + in.Skipped; n > 0 || in.OnDisk < in.Head.Revision {
			v.res.Behind = append(v.res.Behind, api.VerifyBehind{Folder: f.Name, Paths: n, OnDisk: uint64(in.OnDisk), Head: uint64(in.Head.Revision)})
		}
	}
	return nil
}

// pace accounts for n bytes read, applying the rate limit and reporting progress.
func (v *verification) pace(ctx context.Context, n int64) error {
	if err := v.rate.wait(ctx, n); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.at.Read += n
	return v.progress()
}

// progress emits a progress report if one is due. v.mu must be held.
func (v *verification) progress() error {
	if v.emit == nil || time.Since(v.lastProgress) < progressInterval {
		return nil
	}
	v.lastProgress = time.Now()
	return v.emit(api.VerifyItem{Progress: &api.VerifyProgress{Phase: v.activity, Done: v.at.Read, Total: max(v.total, v.at.Read)}})
}

func (v *verification) setActivity(activity string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.activity = activity
}

func (v *verification) saveCursor() error {
	if v.save == nil {
		return nil
	}
	v.mu.Lock()
	at := v.at
	v.mu.Unlock()
	return v.save(at)
}

// shownPath hides a path in a private folder, unless the user has asked to verify that folder.
func (v *verification) shownPath(f meta.Folder, p id.Path) id.Path {
	if v.only != nil {
		return p
	}
	return v.scrubber.folders.ShownPath(f, p)
}

// report counts and emits a problem.
func (v *verification) report(p api.VerifyProblem) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.res.Problems++
	if !p.Repaired {
		v.res.Unrepaired++
		if len(v.found) < maxFound {
			v.found = append(v.found, p)
		}
	}
	if v.emit == nil {
		return nil
	}
	return v.emit(api.VerifyItem{Problem: &p})
}

// checkFiles compares a folder's files with their recorded hashes.
func (v *verification) checkFiles(ctx context.Context, f meta.Folder) error {
	e := v.scrubber.folders.Engine(f.ID)
	if e == nil {
		return nil
	}
	err := e.Verify(ctx, integrity.VerifyOptions{
		Cursor: v.at.Path, Repair: v.repair, Pace: v.pace,
		Progress: func(p integrity.Progress) error {
			v.res.Files += p.Files
			v.res.Bytes += p.Bytes
			v.res.Changed += p.Changed
			v.mu.Lock()
			v.at.Path = p.Cursor
			v.mu.Unlock()
			return v.saveCursor()
		},
		Found: func(d integrity.Finding) error {
			p := api.VerifyProblem{Part: api.PartFile, Folder: f.Name, Message: d.Reason, Repaired: v.repair && d.RepairErr == nil}
			p.Path, p.PathB64 = api.EncodePath(string(d.Path))
			if d.MaybeEdited {
				p.Message = "it is corrupt, or was edited without changing its size and time; touch it to sync it, or restore it from history"
				p.Actions = []action.Action{action.TerminalAdvice("to replace it, use `lockstep restore --force`")}
			}
			switch {
			case p.Repaired && d.MovedTo != "":
				movedTo, _ := api.EncodePath(string(d.MovedTo))
				p.Note = "restored the committed version; the corrupt file was moved to " + movedTo
			case p.Repaired:
				p.Note = "restored the committed version"
			case d.RepairErr != nil:
				p.Note = api.ErrorText(d.RepairErr) + " (" + v.scrubber.repairer.PeerSummary() + ")"
			}
			return v.report(p)
		},
	})
	if err != nil && ctx.Err() == nil && !quarantine.IsCorrupt(err) {
		return v.report(api.VerifyProblem{Part: api.PartFile, Folder: f.Name, Message: "cannot verify the folder's files: " + api.ErrorText(err)})
	}
	return err
}

// checkPacks reads every pack and then every clone.
func (v *verification) checkPacks(ctx context.Context) (err error) {
	vfs.WithLowIOPriority(func() {
		for {
			var c chunks.PackCheck
			var ok bool
			v.setActivity("packs")
			if c, ok, err = v.scrubber.chunks.Verifier().VerifyPack(ctx, v.at.Pack, v.pace); err != nil || !ok {
				return
			}
			if err = v.recordPack(c); err != nil {
				return
			}
		}
	})
	if err != nil {
		return err
	}
	return v.checkClones(ctx)
}

// checkClones reads the reflink clones of thin folders.
func (v *verification) checkClones(ctx context.Context) (err error) {
	v.setActivity("clones")
	lost, corrupt := 0, 0
	vfs.WithLowIOPriority(func() {
		for {
			n, bad, ok, verr := v.scrubber.chunks.Verifier().VerifyClone(ctx, v.at.Clone, v.pace)
			if bad > 0 {
				lost, corrupt = lost+bad, corrupt+1
			}
			if err = verr; err != nil || !ok {
				return
			}
			v.mu.Lock()
			v.at.Clone = n
			v.mu.Unlock()
			if err = v.saveCursor(); err != nil {
				return
			}
		}
	})
	if corrupt > 0 {
		v.packProblems = append(v.packProblems, api.VerifyProblem{Part: api.PartPack, Pack: "clones", Message: fmt.Sprintf("corruption in %s affects %s needed by history", plural(corrupt, "clone"), plural(lost, "chunk"))})
	}
	return err
}

func (v *verification) recordPack(c chunks.PackCheck) error {
	v.res.Packs++
	v.res.Objects += c.Objects
	if c.Header {
		p := api.VerifyProblem{Part: api.PartPack, Pack: c.Name(), Message: "the header is corrupt, but the contents are readable"}
		if v.repair {
			if err := v.scrubber.chunks.Verifier().RepairHeader(c.Pack); err != nil {
				return err
			}
			p.Repaired = true
			p.Note = "rewrote the header"
		}
		if err := v.report(p); err != nil {
			return err
		}
	}
	if c.Lost > 0 {
		v.packProblems = append(v.packProblems, api.VerifyProblem{Part: api.PartPack, Pack: c.Name(), Message: fmt.Sprintf("corruption in %s affects %s needed by history", plural(c.Damaged, "place"), plural(c.Lost, "chunk"))})
	}
	v.mu.Lock()
	v.at.Pack = c.Pack
	v.at.Indexed[c.Pack] = c.Indexed
	v.mu.Unlock()
	return v.saveCursor()
}

// checkIndex compares the chunk index with the packs, verifies both databases and repairs lost
// objects.
func (v *verification) checkIndex(ctx context.Context) error {
	v.setActivity("index")
	lost, err := v.scrubber.chunks.Verifier().VerifyIndex(ctx, v.at.Indexed)
	if err != nil {
		return err
	}
	if lost > 0 {
		v.packProblems = append(v.packProblems, api.VerifyProblem{Part: api.PartIndex, Message: fmt.Sprintf("the index has the wrong location for %s", plural(lost, "chunk"))})
	}
	if err := v.scrubber.local.KV().Verify(ctx, v.pace); err != nil {
		return err
	}
	db, release := v.scrubber.metaStore.Acquire()
	err = db.Verify(ctx, v.pace)
	release()
	if err != nil {
		return err
	}
	return v.repairPacks(ctx)
}

// reportCorruptStore reports a corrupt database. The store has already notified the node, which
// quarantines it and restarts.
func (v *verification) reportCorruptStore(err error) error {
	return v.report(api.VerifyProblem{
		Part: api.PartIndex, Message: fmt.Sprintf("a database on this machine is corrupt: %v", err),
		Note: "the machine is quarantining and rebuilding it; verify again when that has finished",
	})
}

// repairPacks runs a repair pass and reports the deferred pack problems with its outcome.
func (v *verification) repairPacks(ctx context.Context) error {
	if len(v.packProblems) == 0 {
		return nil
	}
	v.setActivity("repairing chunks")
	missing, err := v.scrubber.repairer.RepairNow(ctx)
	if err != nil {
		return err
	}
	for _, p := range v.packProblems {
		p.Repaired = missing == 0
		p.Note = "recovered all chunks from local files and other members"
		if missing > 0 {
			p.Note = fmt.Sprintf("could not recover %s (%s)", plural(missing, "chunk"), v.scrubber.repairer.PeerSummary())
		}
		if err := v.report(p); err != nil {
			return err
		}
	}
	v.packProblems = nil
	return nil
}

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// pacer limits reading to rate bytes per second, or not at all if rate is 0. Unlike a token
// backup it allows no burst and accepts reads of any size.
type pacer struct {
	rate int64
	mu   sync.Mutex
	next time.Time // when the bytes read so far will be within the rate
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
	delay := p.next.Sub(now)
	p.mu.Unlock()
	t := time.NewTimer(delay)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-t.C:
		return nil
	}
}
