package e2e

import (
	"encoding/hex"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// settleTime is how long a file must stay unchanged before the test requires it to be in
// history. Time during which the daemon is down or waiting for a CPU does not count. The
// daemon's actual delay is a few milliseconds.
const settleTime = 5 * time.Second

// chaosJournal records every version that the writers create and what they later do to it,
// independently of the daemons. It identifies versions by content hash, so writers must never
// repeat content. It is safe for concurrent use.
type chaosJournal struct {
	mu       sync.Mutex // guards the fields below
	versions map[versionKey]*versionState
	upSince  map[string]timestamp // start time of each running daemon
	// cpuWait returns the total time that a node's daemon has waited for a CPU.
	cpuWait func(node string) time.Duration
	lines   []journalLine
	// touched and renamed record this round's operations, to determine which nodes could have
	// caused a conflict.
	touched map[touch]opSet
	renamed [][2]string
	// authors maps each content or symlink target hash to the node that wrote it, across all
	// rounds.
	authors map[[32]byte]string
	// handled records the existing contents that each writer overwrote, removed or renamed.
	handled map[versionKey]opSet
}

// timestamp pairs a time with the daemon's cumulative CPU wait at that time.
type timestamp struct {
	at      time.Time
	cpuWait time.Duration
}

func (j *chaosJournal) now(node string) timestamp { return timestamp{time.Now(), j.cpuWait(node)} }

type versionKey struct {
	node string
	sum  [32]byte
}

type versionState struct {
	path string // follows renames of the file, but not of its parents
	size int
	// since is when the version was last touched. superseded is set once its writer has
	// overwritten or removed it.
	since      timestamp
	superseded bool
	// settled is set once the version has been unchanged for settleTime. settledByClock is the
	// same, but makes no allowance for CPU wait.
	settled, settledByClock bool
}

// touch identifies a path, or a whole subtree, that a node's writer modified.
type touch struct {
	node, path string
	below      bool
}

// opSet is a bit set of the operations that a writer applied to a path.
type opSet uint8

const (
	opWrite  opSet = 1 << iota // a file or symlink
	opRename                   // as source or destination
	opRemove
	opMetadata // mkdir or chmod

	opAny = opWrite | opRename | opRemove | opMetadata
)

type journalLine struct {
	at         time.Time
	node, what string
	paths      []string
}

func newChaosJournal(cpuWait func(node string) time.Duration) *chaosJournal {
	return &chaosJournal{versions: map[versionKey]*versionState{}, upSince: map[string]timestamp{}, cpuWait: cpuWait,
		touched: map[touch]opSet{}, authors: map[[32]byte]string{}, handled: map[versionKey]opSet{}}
}

// recordWrite records a new version at path and starts its settle timer.
func (j *chaosJournal) recordWrite(node, path string, sum [32]byte, size int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.versions[versionKey{node, sum}] = &versionState{path: path, size: size, since: j.now(node)}
	j.touched[touch{node, path, false}] |= opWrite
	j.authors[sum] = node
	j.log(node, fmt.Sprintf("wrote %x…, %d bytes", sum[:4], size), path)
}

// recordSymlink records a new symlink, whose target must be unique.
func (j *chaosJournal) recordSymlink(node, path, target string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.touched[touch{node, path, false}] |= opWrite
	sum := harness.Sum([]byte(target))
	j.versions[versionKey{node, sum}] = &versionState{path: path, size: len(target), since: j.now(node)}
	j.authors[sum] = node
	j.log(node, "links to "+target, path)
}

// recordTouch records that a writer is about to overwrite, remove or rename the given contents.
// Only the node's own versions have settle timers, since versions from other nodes are already
// in history.
func (j *chaosJournal) recordTouch(node string, what opSet, sums ...[32]byte) {
	j.mu.Lock()
	defer j.mu.Unlock()
	now := j.now(node)
	for _, s := range sums {
		j.handled[versionKey{node, s}] |= what
		if m := j.versions[versionKey{node, s}]; m != nil && !m.superseded {
			j.updateSettled(node, m, now)
			m.since, m.superseded = now, what != opRename
		}
	}
}

// recordMove updates the path of renamed contents.
func (j *chaosJournal) recordMove(node, path string, sums ...[32]byte) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range sums {
		if m := j.versions[versionKey{node, s}]; m != nil {
			m.path = path
		}
	}
}

// recordOp records an operation on paths, and on their descendants if below is set. The first
// word of the description determines the kind of operation.
func (j *chaosJournal) recordOp(node, what string, below bool, paths ...string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	ops := opMetadata
	switch {
	case strings.HasPrefix(what, "rename"):
		if ops = opRename; strings.HasSuffix(paths[0], "~") { // Renaming a temporary file replaces the target.
			ops = opWrite | opRemove
		}
		j.renamed = append(j.renamed, [2]string{paths[0], paths[1]})
	case strings.HasPrefix(what, "remove"):
		ops = opRemove
	}
	for _, p := range paths {
		j.touched[touch{node, p, below}] |= ops
	}
	j.log(node, what, paths...)
}

// updateSettled marks m as settled if it has been unchanged for long enough. The caller must
// hold j.mu.
func (j *chaosJournal) updateSettled(node string, m *versionState, now timestamp) {
	since, ok := j.upSince[node]
	if !ok || m.superseded {
		return
	}
	if m.since.at.After(since.at) {
		since = m.since
	}
	unchanged := now.at.Sub(since.at)
	m.settledByClock = m.settledByClock || unchanged >= settleTime
	m.settled = m.settled || unchanged-(now.cpuWait-since.cpuWait) >= settleTime
}

// up records that a node's daemon has started. Call down before stopping it.
func (j *chaosJournal) up(node string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.upSince[node] = j.now(node)
	j.log(node, "daemon up")
}

func (j *chaosJournal) down(node string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	now := j.now(node)
	for key, m := range j.versions {
		if key.node == node {
			j.updateSettled(node, m, now)
		}
	}
	delete(j.upSince, node)
	j.log(node, "daemon down")
}

// recordPowerLoss forgets the node's unsettled versions that did not survive a power loss.
// Lockstep does not promise to preserve them.
func (j *chaosJournal) recordPowerLoss(node string, survivors map[[32]byte]bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for key, m := range j.versions {
		if key.node == node && !m.settled && !survivors[key.sum] {
			delete(j.versions, key)
		}
	}
	j.log(node, "power loss")
}

// fault logs a network event.
func (j *chaosJournal) fault(what string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.log("", what)
}

func (j *chaosJournal) log(node, what string, paths ...string) {
	j.lines = append(j.lines, journalLine{time.Now(), node, what, paths})
}

// required returns the versions that must be in history after convergence: those that settled
// and those that their writer never superseded. It includes versions that settled only by the
// clock, whose absence the caller tolerates.
func (j *chaosJournal) required() map[versionKey]versionState {
	j.mu.Lock()
	defer j.mu.Unlock()
	out := map[versionKey]versionState{}
	for key, m := range j.versions {
		if m.settled || m.settledByClock || !m.superseded {
			out[key] = *m
		}
	}
	return out
}

// nextRound clears the per-round state. Required versions remain required.
func (j *chaosJournal) nextRound() {
	j.mu.Lock()
	defer j.mu.Unlock()
	for key, m := range j.versions {
		if m.superseded && !m.settled { // This includes versions that settled only by the clock.
			delete(j.versions, key)
		}
	}
	j.lines, j.renamed = nil, nil
	clear(j.touched)
	clear(j.handled)
}

// copySuffix matches the marker in the name of a conflict copy.
var copySuffix = regexp.MustCompile(` \(conflict [a-z]+ r[0-9]+\)(?: [0-9]+)?(\.[^/]*)?(/|$)`)

// originalPath strips conflict copy markers from every component of p.
func originalPath(p string) string { return copySuffix.ReplaceAllString(p, "$1$2") }

// opsAt returns each node's operations in this round on path, its descendants or a subtree that
// contains it. It follows up to the given number of renames in either direction. Without that
// limit, nearly all paths would be related.
func (j *chaosJournal) opsAt(path string, renames int) map[string]opSet {
	j.mu.Lock()
	defer j.mu.Unlock()
	ops := map[string]opSet{}
	names, known := []string{path}, map[string]bool{path: true}
	add := func(p string) {
		for _, p := range []string{p, originalPath(p)} {
			if !known[p] {
				known[p] = true
				names = append(names, p)
			}
		}
	}
	add(path)
	for from := 0; renames > 0; renames-- {
		last := names[from:]
		from = len(names)
		for _, p := range last {
			for _, r := range j.renamed {
				for _, end := range [][2]string{{r[0], r[1]}, {r[1], r[0]}} {
					if rest, ok := strings.CutPrefix(p+"/", end[0]+"/"); ok {
						add(strings.TrimSuffix(end[1]+"/"+rest, "/"))
					}
				}
			}
		}
	}
	for _, p := range names {
		for t, d := range j.touched {
			if t.path == p || strings.HasPrefix(t.path, p+"/") || t.below && strings.HasPrefix(p, t.path+"/") {
				ops[t.node] |= d
			}
		}
	}
	return ops
}

// describe formats the journal entries for faults and for path, its ancestors and its
// descendants.
func (j *chaosJournal) describe(path string) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	var out strings.Builder
	for _, l := range j.lines {
		relevant := len(l.paths) == 0
		for _, p := range l.paths {
			relevant = relevant || p == path || strings.HasPrefix(path, p+"/") || strings.HasPrefix(p, path+"/")
		}
		if relevant {
			fmt.Fprintf(&out, "  %s %-2s%s %q\n", l.at.Format("15:04:05.000"), l.node, l.what, l.paths)
		}
	}
	return out.String()
}

func TestChaosJournal(t *testing.T) {
	t.Parallel()
	j := newChaosJournal(func(string) time.Duration { return 0 })
	sum := func(s string) [32]byte { return harness.Sum([]byte(s)) }
	ago := func(s string, d time.Duration) { j.versions[versionKey{"a", sum(s)}].since.at = time.Now().Add(-d) }
	j.up("a")
	j.upSince["a"] = timestamp{at: time.Now().Add(-time.Hour)}
	for _, s := range []string{"left", "replaced soon", "replaced late", "renamed, then replaced", "while it was down"} {
		j.recordWrite("a", s, sum(s), len(s))
	}
	ago("replaced late", settleTime)
	ago("renamed, then replaced", settleTime-time.Second)
	j.recordTouch("a", opRename, sum("renamed, then replaced"))
	ago("renamed, then replaced", settleTime-time.Second)
	j.recordTouch("b", opRemove, sum("left")) // on another node
	j.recordTouch("a", opRemove, sum("replaced soon"), sum("replaced late"), sum("renamed, then replaced"))
	j.down("a")
	ago("while it was down", time.Hour)
	j.recordTouch("a", opRemove, sum("while it was down"))
	required := j.required()
	for s, want := range map[string]bool{"left": true, "replaced late": true, "replaced soon": false,
		"renamed, then replaced": false, "while it was down": false} {
		if _, got := required[versionKey{"a", sum(s)}]; got != want {
			t.Errorf("%s: required = %v, want the opposite", s, got)
		}
	}

	j.recordOp("a", "rename", true, "d", "e")
	j.recordOp("b", "removed", false, "d/f")
	for path, want := range map[string]map[string]opSet{"e/f": {"a": opRename, "b": opRemove}, "d/g": {"a": opRename}, "e": {"a": opRename, "b": opRemove},
		"left": {"a": opWrite}, "x": {}, "e (conflict a r7) 2/f": {"a": opRename, "b": opRemove}, "left (conflict b r12)": {"a": opWrite}} {
		if got := j.opsAt(path, 1); !maps.Equal(got, want) {
			t.Errorf("opsAt(%s) = %v, want %v", path, got, want)
		}
	}
}

// conflictRecord is an unscripted conflict together with the versions involved.
type conflictRecord struct {
	api.Conflict
	// won and lost are the committed versions. They are nil for a deletion, or if the path has
	// since been renamed.
	won, lost *api.PathState
	// bases lists the versions that either change may have been based on.
	bases []*api.PathState
}

// record looks up the versions involved in k.
func (h *historyIndex) record(k api.Conflict) conflictRecord {
	r := conflictRecord{Conflict: k}
	if k.CopyPath == "" || originalPath(k.CopyPath) == originalPath(k.Path) { // Otherwise the path has since been renamed.
		r.won, r.lost = h.changes[k.WinnerRevision][k.Path], h.changes[k.LoserRevision][k.CopyPath]
	}
	if k.BaseRevision == 0 {
		return r
	}
	r.bases = slices.Collect(maps.Values(h.changes[k.BaseRevision])) // The file may have had another path then.
	for rev := k.BaseRevision + 1; rev <= max(k.WinnerRevision, k.LoserRevision); rev++ {
		if x := h.changes[rev][k.Path]; x != nil {
			r.bases = append(r.bases, x)
		}
	}
	return r
}

// sumOf returns the hash of a version's content or symlink target.
func sumOf(x *api.PathState) (sum [32]byte) {
	if x.Target != "" {
		return harness.Sum([]byte(x.Target))
	}
	_, _ = hex.Decode(sum[:], []byte(x.Content)) // empty for a directory
	return sum
}

// maxRenameHops is how many renames to follow when explaining a conflict. It can be small,
// because content hashes alone explain about 98% of conflicts.
const maxRenameHops = 2

// unexplained returns why the writers' operations cannot have caused r, or "" if they can.
// Unique contents identify the nodes involved regardless of renames. For directories, and files
// that a daemon was replacing at the time, it falls back to the operations on the path.
func (j *chaosJournal) unexplained(r conflictRecord) string {
	near := j.opsAt(r.Path, maxRenameHops)
	j.mu.Lock()
	defer j.mu.Unlock()
	did := func(node string, what opSet, to ...*api.PathState) bool {
		return near[node]&what != 0 || slices.ContainsFunc(to, func(x *api.PathState) bool {
			return x != nil && j.handled[versionKey{node, sumOf(x)}]&what != 0
		})
	}
	if !did(r.LoserNode, opAny, append(r.bases, r.lost)...) && (r.lost == nil || j.authors[sumOf(r.lost)] != r.LoserNode) {
		return r.LoserNode + " never touched it"
	}
	one, two := r.WinnerNode, r.LoserNode
	if r.won != nil && r.lost != nil {
		a, b := j.authors[sumOf(r.won)], j.authors[sumOf(r.lost)]
		switch { // A node commits another node's content only after a rename or chmod.
		case a != "" && a != r.WinnerNode && !did(r.WinnerNode, opRename|opMetadata, r.won):
			return r.WinnerNode + " only pulled the winning version"
		case b != "" && b != r.LoserNode && !did(r.LoserNode, opRename|opMetadata, r.lost):
			return r.LoserNode + " only pulled the losing version"
		case a != "" && b != "":
			one, two = a, b
		}
	}
	for node := range j.upSince {
		if one != two || node != one && did(node, opAny, r.won, r.lost) {
			return ""
		}
	}
	return "both versions were written by " + one + " and no other node touched them"
}

func TestChaosJournalExplainsConflicts(t *testing.T) {
	t.Parallel()
	j := newChaosJournal(func(string) time.Duration { return 0 })
	for _, n := range []string{"a", "b", "c"} {
		j.up(n)
	}
	file := func(node, path, content string) *api.PathState {
		j.recordWrite(node, path, harness.Sum([]byte(content)), len(content))
		return &api.PathState{Kind: "file", Content: hexSum([]byte(content))}
	}
	base, a, a2, b := file("c", "old", "base"), file("a", "f", "a's"), file("a", "g", "a's too"), file("b", "f", "b's")
	j.recordTouch("b", opWrite, sumOf(base))
	j.recordTouch("a", opRemove, sumOf(base))
	for _, x := range []struct {
		kind, winner, loser, path string
		base                      uint64
		won, lost                 *api.PathState
		ok                        bool
	}{
		{"edit/edit", "a", "b", "f", 1, a, b, true},
		{"edit/edit", "a", "a", "g", 1, a, a2, false}, // a node conflicts with itself
		{"edit/edit", "a", "c", "g", 1, a, b, false},  // c never touched the file
		{"create/create", "a", "b", "f", 0, a, b, true},
		{"create/create", "a", "c", "f", 0, a, b, false}, // c only pulled b's version
		{"create/create", "c", "b", "f", 0, a, b, false},
		{"create/create", "a", "a", "g", 0, a, a2, false},
		{"kind", "a", "b", "f", 0, a, &api.PathState{Kind: "directory"}, true},
		{"edit/delete", "b", "a", "f", 1, b, nil, true},
		{"edit/delete", "a", "c", "f", 1, a, nil, false}, // c did not delete the file
	} {
		r := conflictRecord{won: x.won, lost: x.lost, Conflict: api.Conflict{Path: x.path, Kind: x.kind, WinnerNode: x.winner, LoserNode: x.loser, BaseRevision: x.base}}
		if x.base != 0 {
			r.bases = []*api.PathState{base}
		}
		if why := j.unexplained(r); (why == "") != x.ok {
			t.Errorf("%s of %s and %s at %s: %q", x.kind, x.winner, x.loser, x.path, why)
		}
	}
}
