package sim

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// document identifies a file through renames and conflict copies. It is part of all their names.
type document string

var documentPattern = regexp.MustCompile(`f\d+`)

// documentAt returns "" for a directory.
func documentAt(p id.Path) document { return document(documentPattern.FindString(p.Base())) }

// save is a unique text that a user wrote.
type save struct {
	text     string
	document document
	author   *machine
	at       time.Time
	// parent is the save that the user saw and replaced, or nil.
	parent *save
	// moved is true if a user has renamed it, and justMoved if that was since the cluster last converged.
	moved, justMoved bool
	// racedWithMove is true if it, or a save that it descends from, was renamed while another user changed
	// the document. A move survives a removal, and a move that was recorded as a new file survives an edit;
	// see "Concurrent renames and deletions" in docs/design/architecture.md.
	racedWithMove bool
	// unrecorded is true if a user changed it on a node that crashed, perhaps before recording its arrival.
	// The change may then conflict with it, or leave a copy of it; see
	// docs/reference/machines.md.
	unrecorded bool
	// mayBePutBack is true if a user removed or renamed it, or a later save, between a power loss and the restart.
	mayBePutBack bool
	// sharedAt is when the text was first seen on another machine, or zero.
	sharedAt time.Time
	// held is true if the text stayed on another machine for captureTime. heldAtHead is the oldest head that
	// such a machine had by then.
	held       bool
	heldAtHead id.Revision
}

func (s *save) sum() id.Digest { return chunks.Sum(chunks.Chunk, []byte(s.text)) }

func (s *save) descendsFrom(older *save) bool {
	for p := s.parent; p != nil; p = p.parent {
		if p == older {
			return true
		}
	}
	return false
}

// lineMoved reports whether s or a save that it descends from was renamed since the cluster last converged.
func (s *save) lineMoved() bool {
	for older := s; older != nil; older = older.parent {
		if older.justMoved {
			return true
		}
	}
	return false
}

// mayReturn reports whether s may be in the head although a user has replaced it.
func (s *save) mayReturn() bool { return s.racedWithMove || s.unrecorded || s.mayBePutBack }

// placed is a save at a path. The save is nil if the path is vacant.
type placed struct {
	path id.Path
	save *save
}

// sighting is the last save that was seen at a path of one disk.
type sighting struct {
	save  *save
	since time.Time
	gone  bool
}

// lineage records what users saw and did, and what each disk showed. It knows nothing of queues or commits.
// It is safe for concurrent use.
type lineage struct {
	w *world

	mu    sync.Mutex
	saves map[string]*save
	// actedOn has the states that a user has changed. Two changes to one state are concurrent, and make their
	// document contested until the cluster has converged.
	actedOn   map[placed]bool
	contested map[document]bool
	// overwritten has the saves that a user has replaced since the cluster last converged. Another change to
	// one of them is concurrent too, even if a rename has reached that disk before the new text.
	overwritten map[*save]bool
	// vacated has the paths that a user has removed or renamed.
	vacated map[id.Path]bool
	disks   map[*machine]map[id.Path]sighting
	faults  []string
	// beforeLoss has the last sightings that forgetDisk has dropped.
	beforeLoss map[*machine]map[id.Path]sighting
	// conflicts and revisions are the numbers of the last ones that were checked. Which documents were
	// contested at their time has since been forgotten.
	conflicts uint64
	revisions id.Revision
}

func newLineage(w *world) *lineage {
	return &lineage{
		w: w, saves: map[string]*save{}, actedOn: map[placed]bool{}, contested: map[document]bool{},
		overwritten: map[*save]bool{}, vacated: map[id.Path]bool{}, disks: map[*machine]map[id.Path]sighting{},
		beforeLoss: map[*machine]map[id.Path]sighting{},
	}
}

// act records that m's user is about to change p, and returns the save that is there. The caller holds l.mu.
func (l *lineage) act(m *machine, p id.Path) *save {
	text, exists := read(m.disk.Root(), p)
	seen := l.saves[text]
	state := placed{p, seen}
	if isTorn := exists && seen == nil && m.lostPower; isTorn {
		// The change still competes with other changes to the save that the power loss has damaged.
		state.save = l.beforeLoss[m][p].save
	}
	if l.actedOn[state] || l.overwritten[state.save] {
		l.contested[documentAt(p)] = true
	}
	if m.interrupted && l.mayHaveInstalled(m, seen) {
		l.contested[documentAt(p)] = true
		seen.unrecorded = true
	}
	l.actedOn[state] = true
	return seen
}

// mayHaveInstalled reports whether m's node, rather than its user, may have put s on the disk.
func (l *lineage) mayHaveInstalled(m *machine, s *save) bool {
	if s == nil {
		return false
	}
	return s.author != m || l.contested[s.document]
}

// willWrite records that m's user is about to write text to p.
func (l *lineage) willWrite(m *machine, p id.Path, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	parent := l.act(m, p)
	if parent != nil {
		l.overwritten[parent] = true
	}
	l.saves[text] = &save{text: text, document: documentAt(p), author: m, at: time.Now(), parent: parent}
}

// willVacate records that m's user is about to remove or to rename p.
func (l *lineage) willVacate(m *machine, p id.Path, moves bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.vacated[p] = true
	s := l.act(m, p)
	if s != nil && moves {
		s.moved = true
		s.justMoved = true
	}
	// The node cannot tell this from damage, and puts the file back; see docs/reference/machines.md.
	if m.lostPower {
		delete(l.disks[m], p)
		for older := s; older != nil; older = older.parent {
			older.mayBePutBack = true
		}
	}
}

func (l *lineage) isContested(d document) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.contested[d]
}

// forgetDisk must follow a power loss, which may itself take files back.
func (l *lineage) forgetDisk(m *machine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.disks[m]) > 0 {
		l.beforeLoss[m] = l.disks[m]
	}
	delete(l.disks, m)
}

// beforeCall looks at the paths that a node is about to change, so that no version goes unseen.
func (l *lineage) beforeCall(p *process, c memfs.Call) {
	if c.Op != memfs.OpRename && c.Op != memfs.OpUnlink {
		return
	}
	if p.m.running() != p {
		return
	}
	if c.To.Within(id.ReservedName + "/torn") { // The node is still repairing a power loss.
		l.forgetDisk(p.m)
		return
	}
	for _, at := range []id.Path{c.Path, c.To} {
		if documentAt(at) != "" && !at.Within(id.ReservedName) {
			l.look(p.m, p.disk, at)
		}
	}
}

// look records what is at p, and notes a fault if that is a step back.
func (l *lineage) look(m *machine, disk *memfs.FS, p id.Path) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.disks[m] == nil {
		l.disks[m] = map[id.Path]sighting{}
	}
	text, exists := read(disk.Root(), p)
	now, last := l.saves[text], l.disks[m][p]
	fault := func(format string, args ...any) {
		what := fmt.Sprintf("%s on %s went back: %s", p, m.name, fmt.Sprintf(format, args...))
		l.w.logf("%s", what)
		l.faults = append(l.faults, what)
	}
	switch {
	case !exists && last.save != nil && !last.gone:
		if !l.vacated[p] && !l.contested[last.save.document] {
			fault("%q vanished, although nobody removed it", last.save.text)
		}
		last.gone = true
		l.disks[m][p] = last
		return
	case now == nil, now == last.save && !last.gone:
		return
	case now == last.save && !l.contested[now.document]:
		fault("%q returned after its removal", now.text)
	case last.save != nil && last.save.descendsFrom(now) && !now.unrecorded:
		fault("%q replaced the newer %q", now.text, last.save.text)
	}
	l.disks[m][p] = sighting{save: now, since: time.Now()}
	if now.author != m && now.sharedAt.IsZero() {
		now.sharedAt = time.Now()
	}
}

// lookEverywhere looks at all disks, and fails if a file has gone back. The nodes must be at rest.
func (l *lineage) lookEverywhere() {
	for _, m := range l.w.machines {
		l.mu.Lock()
		paths := slices.Collect(maps.Keys(l.disks[m]))
		l.mu.Unlock()
		for _, p := range append(paths, m.documentPaths()...) {
			l.look(m, m.disk, p)
		}
		l.noteHeld(m)
	}
	l.mu.Lock()
	faults := l.faults
	l.mu.Unlock()
	if len(faults) > 0 {
		l.w.failf("%s", faults[0])
	}
}

// noteHeld marks the saves of others that m has had the time to store.
func (l *lineage) noteHeld(m *machine) {
	p := m.running()
	if p == nil {
		return
	}
	head, _, err := p.engine.Inspect().Progress()
	l.w.must(err)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, seen := range l.disks[m] {
		s := seen.save
		if seen.gone || s.author == m || m.uptimeSince(seen.since) < captureTime {
			continue
		}
		if !s.held || head.Revision < s.heldAtHead {
			s.held = true
			s.heldAtHead = head.Revision
		}
	}
}

// documentPaths returns the sorted paths of the documents on m's disk.
func (m *machine) documentPaths() []id.Path {
	var paths []id.Path
	for _, p := range slices.Sorted(maps.Keys(m.tree())) {
		if documentAt(id.Path(p)) != "" {
			paths = append(paths, id.Path(p))
		}
	}
	return paths
}

// checkSurvival verifies that the saves that reached another machine are in history. Those that got there
// before they were committed must also be readable, whatever has become of their author.
func (l *lineage) checkSurvival() {
	committed := l.w.contents(l.w.head())
	for _, s := range l.saves {
		if !s.held {
			continue
		}
		revision := committed[s.sum()]
		if revision == 0 {
			l.w.failf("data loss: %q reached another machine, but is not in history", s.text)
		}
		if revision > s.heldAtHead && !l.w.readable(s.sum()) {
			l.w.failf("data loss: %q reached another machine, but no machine has its chunks", s.text)
		}
	}
}

// checkHistory verifies that each save entered history once, under its author and its time, and that only
// concurrent changes caused conflicts. The cluster must have converged.
func (l *lineage) checkHistory(head meta.Commit) {
	w := l.w
	bySum := map[id.Digest]*save{}
	for _, s := range l.saves {
		bySum[s.sum()] = s
		if l.isContested(s.document) && s.lineMoved() {
			s.racedWithMove = true
		}
	}
	v := w.machines[0].running().machine.View()
	defer v.Close()
	committed := map[*save]id.Revision{}
	var previous map[*save]id.Path
	folder := v.In(w.folder)
	for r := id.Revision(1); r <= head.Revision; r++ {
		commit, _, err := folder.Commit(r)
		w.must(err)
		current := map[*save]id.Path{}
		w.must(folder.Tree("", r, func(x meta.Version) error {
			s := bySum[x.Entry.Hash]
			if s == nil {
				return nil
			}
			mayHaveTwoNames := s.unrecorded && s.moved
			if other := current[s]; other != "" && !mayHaveTwoNames {
				w.failf("%q was committed twice: revision %d has it at %s and at %s", s.text, r, other, x.Path)
			}
			current[s] = x.Path
			return nil
		}))
		for s := range current {
			switch {
			case committed[s] == 0:
				committed[s] = r
				l.checkAttribution(s, commit)
			case r <= l.revisions:
			case previous[s] == "" && !s.racedWithMove:
				w.failf("%q was committed twice: in revisions %d and %d", s.text, committed[s], r)
			}
		}
		previous = current
	}
	l.checkReplaced(committed, previous)
	l.revisions = head.Revision
	checked := l.conflicts
	w.must(folder.Conflicts(func(x meta.Conflict) error {
		if x.Number > checked && !l.isContested(documentAt(x.Path)) {
			w.failf("there is a conflict without concurrent changes: %+v", x)
		}
		l.conflicts = max(l.conflicts, x.Number)
		return nil
	}))
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.contested)
	clear(l.overwritten)
	for _, s := range l.saves {
		s.justMoved = false
	}
}

// checkReplaced verifies that the head has no save that a committed one has replaced. That would be a
// conflict between edits that were not concurrent.
func (l *lineage) checkReplaced(committed map[*save]id.Revision, head map[*save]id.Path) {
	for newer, revision := range committed {
		if revision <= l.revisions {
			continue
		}
		for s, p := range head {
			if newer.descendsFrom(s) && !s.mayReturn() {
				l.w.failf("the head keeps %q at %s, although a user replaced it with %q", s.text, p, newer.text)
			}
		}
	}
}

// checkAttribution verifies the author and the time of the commit that brought s into history.
func (l *lineage) checkAttribution(s *save, c meta.Commit) {
	if c.Node != s.author.id {
		l.w.failf("%q was committed in revision %d under the name of %s", s.text, c.Revision, l.w.name(c.Node))
	}
	late := !s.sharedAt.IsZero() && c.SavedAt().After(s.sharedAt)
	if late || c.SavedAt().Before(s.at) {
		l.w.failf("%q was written at %s and shared by %s, but revision %d says that it was saved at %s",
			s.text, s.at.Format(timeFormat), s.sharedAt.Format(timeFormat), c.Revision, c.SavedAt().UTC().Format(timeFormat))
	}
}
