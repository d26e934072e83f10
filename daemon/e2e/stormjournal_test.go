package e2e

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// settleTime is how long a file must stay unchanged before the test requires it to be in
// history. Time during which the daemon is down or waiting for a CPU does not count. The
// daemon's actual delay is a few milliseconds.
const settleTime = 5 * time.Second

// chaosJournal records every version that the writers create and what they later do to it,
// independently of the daemons. It identifies versions by content hash, so writers must never
// repeat content. It is safe for concurrent use.
type stormJournal struct {
	mu   sync.Mutex // guards the fields below
	made map[madeBy]*bytesMade
	runs map[string]moment // start time of each running daemon
	// cpuWait returns the total time that a node's daemon has waited for a CPU.
	starved func(node string) time.Duration
	lines   []journalLine
	// touched and renamed record this round's operations, to determine which nodes could have
	// caused a conflict.
	touched map[touch]deed
	renamed [][2]string
	// authors maps each content or symlink target hash to the node that wrote it, across all
	// rounds.
	authors map[[32]byte]string
	// handled records the existing contents that each writer overwrote, removed or renamed.
	handled map[madeBy]deed
}

// timestamp pairs a time with the daemon's cumulative CPU wait at that time.
type moment struct {
	at      time.Time
	starved time.Duration
}

func (j *stormJournal) now(node string) moment { return moment{time.Now(), j.starved(node)} }

type madeBy struct {
	node string
	sum  [32]byte
}

type bytesMade struct {
	path string // follows renames of the file, but not of its parents
	size int
	// since is when the version was last touched. superseded is set once its writer has
	// overwritten or removed it.
	since moment
	ended bool
	// settled is set once the version has been unchanged for settleTime. settledByClock is the
	// same, but makes no allowance for CPU wait.
	settled, late bool
}

// touch identifies a path, or a whole subtree, that a node's writer modified.
type touch struct {
	node, path string
	below      bool
}

// opSet is a bit set of the operations that a writer applied to a path.
type deed uint8

const (
	wrote   deed = 1 << iota // a file or symlink
	renamed                  // as source or destination
	removed
	shaped // mkdir or chmod

	anything = wrote | renamed | removed | shaped
)

type journalLine struct {
	at         time.Time
	node, what string
	paths      []string
}

func newStormJournal(starved func(node string) time.Duration) *stormJournal {
	return &stormJournal{made: map[madeBy]*bytesMade{}, runs: map[string]moment{}, starved: starved,
		touched: map[touch]deed{}, authors: map[[32]byte]string{}, handled: map[madeBy]deed{}}
}

// recordWrite records a new version at path and starts its settle timer.
func (j *stormJournal) wrote(node, path string, sum [32]byte, size int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.made[madeBy{node, sum}] = &bytesMade{path: path, size: size, since: j.now(node)}
	j.touched[touch{node, path, false}] |= wrote
	j.authors[sum] = node
	j.log(node, fmt.Sprintf("wrote %x…, %d bytes", sum[:4], size), path)
}

// recordSymlink records a new symlink, whose target must be unique.
func (j *stormJournal) linked(node, path, target string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.touched[touch{node, path, false}] |= wrote
	sum := harness.Sum([]byte(target))
	j.made[madeBy{node, sum}] = &bytesMade{path: path, size: len(target), since: j.now(node)}
	j.authors[sum] = node
	j.log(node, "links to "+target, path)
}

// recordTouch records that a writer is about to overwrite, remove or rename the given contents.
// Only the node's own versions have settle timers, since versions from other nodes are already
// in history.
func (j *stormJournal) touches(node string, what deed, sums ...[32]byte) {
	j.mu.Lock()
	defer j.mu.Unlock()
	now := j.now(node)
	for _, s := range sums {
		j.handled[madeBy{node, s}] |= what
		if m := j.made[madeBy{node, s}]; m != nil && !m.ended {
			j.look(node, m, now)
			m.since, m.ended = now, what != renamed
		}
	}
}

// recordMove updates the path of renamed contents.
func (j *stormJournal) moved(node, path string, sums ...[32]byte) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range sums {
		if m := j.made[madeBy{node, s}]; m != nil {
			m.path = path
		}
	}
}

// recordOp records an operation on paths, and on their descendants if below is set. The first
// word of the description determines the kind of operation.
func (j *stormJournal) at(node, what string, below bool, paths ...string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	did := shaped
	switch {
	case strings.HasPrefix(what, "rename"):
		if did = renamed; strings.HasSuffix(paths[0], "~") { // Renaming a temporary file replaces the target.
			did = wrote | removed
		}
		j.renamed = append(j.renamed, [2]string{paths[0], paths[1]})
	case strings.HasPrefix(what, "remove"):
		did = removed
	}
	for _, p := range paths {
		j.touched[touch{node, p, below}] |= did
	}
	j.log(node, what, paths...)
}

// updateSettled marks m as settled if it has been unchanged for long enough. The caller must
// hold j.mu.
func (j *stormJournal) look(node string, m *bytesMade, now moment) {
	since, ok := j.runs[node]
	if !ok || m.ended {
		return
	}
	if m.since.at.After(since.at) {
		since = m.since
	}
	alone := now.at.Sub(since.at)
	m.late = m.late || alone >= settleTime
	m.settled = m.settled || alone-(now.starved-since.starved) >= settleTime
}

// up records that a node's daemon has started. Call down before stopping it.
func (j *stormJournal) up(node string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.runs[node] = j.now(node)
	j.log(node, "daemon up")
}

func (j *stormJournal) down(node string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	now := j.now(node)
	for by, m := range j.made {
		if by.node == node {
			j.look(node, m, now)
		}
	}
	delete(j.runs, node)
	j.log(node, "daemon down")
}

// recordPowerLoss forgets the node's unsettled versions that did not survive a power loss.
// Lockstep does not promise to preserve them.
func (j *stormJournal) takenByCut(node string, left map[[32]byte]bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for by, m := range j.made {
		if by.node == node && !m.settled && !left[by.sum] {
			delete(j.made, by)
		}
	}
	j.log(node, "power loss")
}

// fault logs a network event.
func (j *stormJournal) fault(what string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.log("", what)
}

func (j *stormJournal) log(node, what string, paths ...string) {
	j.lines = append(j.lines, journalLine{time.Now(), node, what, paths})
}

// required returns the versions that must be in history after convergence: those that settled
// and those that their writer never superseded. It includes versions that settled only by the
// clock, whose absence the caller tolerates.
func (j *stormJournal) due() map[madeBy]bytesMade {
	j.mu.Lock()
	defer j.mu.Unlock()
	out := map[madeBy]bytesMade{}
	for by, m := range j.made {
		if m.settled || m.late || !m.ended {
			out[by] = *m
		}
	}
	return out
}

// nextRound clears the per-round state. Required versions remain required.
func (j *stormJournal) rest() {
	j.mu.Lock()
	defer j.mu.Unlock()
	for by, m := range j.made {
		if m.ended && !m.settled { // This includes versions that settled only by the clock.
			delete(j.made, by)
		}
	}
	j.lines, j.renamed = nil, nil
	clear(j.touched)
	clear(j.handled)
}

// copySuffix matches the marker in the name of a conflict copy.
var copySuffix = regexp.MustCompile(` \(conflict [a-z]+ r[0-9]+\)(?: [0-9]+)?(\.[^/]*)?(/|$)`)

// originalPath strips conflict copy markers from every component of p.
func withoutCopies(p string) string { return copySuffix.ReplaceAllString(p, "$1$2") }

// opsAt returns each node's operations in this round on path, its descendants or a subtree that
// contains it. It follows up to the given number of renames in either direction. Without that
// limit, nearly all paths would be related.
func (j *stormJournal) deeds(path string, renames int) map[string]deed {
	j.mu.Lock()
	defer j.mu.Unlock()
	did := map[string]deed{}
	names, known := []string{path}, map[string]bool{path: true}
	add := func(p string) {
		for _, p := range []string{p, withoutCopies(p)} {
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
				did[t.node] |= d
			}
		}
	}
	return did
}

// describe formats the journal entries for faults and for path, its ancestors and its
// descendants.
func (j *stormJournal) story(path string) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	var out strings.Builder
	for _, l := range j.lines {
		about := len(l.paths) == 0
		for _, p := range l.paths {
			about = about || p == path || strings.HasPrefix(path, p+"/") || strings.HasPrefix(p, path+"/")
		}
		if about {
			fmt.Fprintf(&out, "  %s %-2s%s %q\n", l.at.Format("15:04:05.000"), l.node, l.what, l.paths)
		}
	}
	return out.String()
}

func TestStormJournalKnowsWhatIsDue(t *testing.T) {
	t.Parallel()
	j := newStormJournal(func(string) time.Duration { return 0 })
	sum := func(s string) [32]byte { return harness.Sum([]byte(s)) }
	ago := func(s string, d time.Duration) { j.made[madeBy{"a", sum(s)}].since.at = time.Now().Add(-d) }
	j.up("a")
	j.runs["a"] = moment{at: time.Now().Add(-time.Hour)}
	for _, s := range []string{"left", "replaced soon", "replaced late", "renamed, then replaced", "while it was down"} {
		j.wrote("a", s, sum(s), len(s))
	}
	ago("replaced late", settleTime)
	ago("renamed, then replaced", settleTime-time.Second)
	j.touches("a", renamed, sum("renamed, then replaced"))
	ago("renamed, then replaced", settleTime-time.Second)
	j.touches("b", removed, sum("left")) // on another node
	j.touches("a", removed, sum("replaced soon"), sum("replaced late"), sum("renamed, then replaced"))
	j.down("a")
	ago("while it was down", time.Hour)
	j.touches("a", removed, sum("while it was down"))
	due := j.due()
	for s, want := range map[string]bool{"left": true, "replaced late": true, "replaced soon": false,
		"renamed, then replaced": false, "while it was down": false} {
		if _, got := due[madeBy{"a", sum(s)}]; got != want {
			t.Errorf("%s: required = %v, want the opposite", s, got)
		}
	}

	j.at("a", "rename", true, "d", "e")
	j.at("b", "removed", false, "d/f")
	for path, want := range map[string]map[string]deed{"e/f": {"a": renamed, "b": removed}, "d/g": {"a": renamed}, "e": {"a": renamed, "b": removed},
		"left": {"a": wrote}, "x": {}, "e (conflict a r7) 2/f": {"a": renamed, "b": removed}, "left (conflict b r12)": {"a": wrote}} {
		if got := j.deeds(path, 1); !maps.Equal(got, want) {
			t.Errorf("opsAt(%s) = %v, want %v", path, got, want)
		}
	}
}
