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

// settleTime is how long a writer leaves a file alone before history must have it,
// while the daemon runs: less the time in which it was ready to and had no processor.
// The daemon's own is a few milliseconds.
const settleTime = 5 * time.Second

// stormJournal records each byte string that writers made, and what became of it by
// their own hands: apart from what is tested, and whatever the daemons move, replace
// or rename. Byte strings are told by their content, so writers never make one twice.
type stormJournal struct {
	mu   sync.Mutex // guards what follows
	made map[madeBy]*bytesMade
	runs map[string]moment // since when a node's daemon runs
	// starved is how long a node's daemon had to wait for a processor so far.
	starved func(node string) time.Duration
	lines   []journalLine
	// What this round's writers did where, for who can be party to a conflict.
	touched map[touch]deed
	renamed [][2]string
	// authors are who made each content, in all rounds: links' targets too.
	authors map[[32]byte]string
	// handled are contents that a node's writer found in a place, and wrote over, removed or renamed.
	handled map[madeBy]deed
}

// moment is a time, and how long the daemon had been starved then.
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
	path string // where they were made, or renamed to as a file
	size int
	// since is when they were last touched. ended: their writer wrote over or removed them.
	since moment
	ended bool
	// settled: they were left alone for long enough once. late: so it seems, but the
	// daemon was starved.
	settled, late bool
}

// touch is one node's writer at a path, or at all that is below it too.
type touch struct {
	node, path string
	below      bool
}

// deed is a set of what a writer did to a path.
type deed uint8

const (
	wrote   deed = 1 << iota // a file or a link
	renamed                  // from there or to there
	removed
	shaped // made a directory, or set a mode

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

// wrote records that a writer has left new bytes at path, and the time from which
// they are left alone.
func (j *stormJournal) wrote(node, path string, sum [32]byte, size int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.made[madeBy{node, sum}] = &bytesMade{path: path, size: size, since: j.now(node)}
	j.touched[touch{node, path, false}] |= wrote
	j.authors[sum] = node
	j.log(node, fmt.Sprintf("wrote %x…, %d bytes", sum[:4], size), path)
}

// linked records that a writer has made a link, whose target nobody else gives one.
func (j *stormJournal) linked(node, path, target string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.touched[touch{node, path, false}] |= wrote
	sum := harness.Sum([]byte(target))
	j.made[madeBy{node, sum}] = &bytesMade{path: path, size: len(target), since: j.now(node)}
	j.authors[sum] = node
	j.log(node, "links to "+target, path)
}

// touches records that a writer is about to touch bytes that he found: to end them,
// by writing over them or removing them, or only to rename them. Those of other nodes' writers are
// of no concern: they came by way of history.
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

// moved records the new path of bytes whose file was renamed.
func (j *stormJournal) moved(node, path string, sums ...[32]byte) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, s := range sums {
		if m := j.made[madeBy{node, s}]; m != nil {
			m.path = path
		}
	}
}

// at records what a writer did to paths: below says whether to all below them too.
func (j *stormJournal) at(node, what string, below bool, paths ...string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	did := shaped
	switch {
	case strings.HasPrefix(what, "rename"):
		if did = renamed; strings.HasSuffix(paths[0], "~") { // what was made for it takes its place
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

// look decides whether m was left alone for long enough until now. mu is held.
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

// up says that a node's daemon has started, down that it is about to end.
func (j *stormJournal) up(node string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.runs[node] = j.now(node)
	j.log(node, "the daemon runs")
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
	j.log(node, "the daemon is killed")
}

// takenByCut records that a power cut has left a node's tree with these contents alone. What was
// not settled before is no more, and nobody promised it.
func (j *stormJournal) takenByCut(node string, left map[[32]byte]bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for by, m := range j.made {
		if by.node == node && !m.settled && !left[by.sum] {
			delete(j.made, by)
		}
	}
	j.log(node, "the power was cut")
}

// fault records what happened to the network.
func (j *stormJournal) fault(what string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.log("", what)
}

func (j *stormJournal) log(node, what string, paths ...string) {
	j.lines = append(j.lines, journalLine{time.Now(), node, what, paths})
}

// due returns all bytes that must be restorable when everything is at rest: those
// that were settled, and those that their writer left where they were. Those that are only
// late should be.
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

// rest begins a new round: what was found restorable stays so, and is told apart by
// its caller.
func (j *stormJournal) rest() {
	j.mu.Lock()
	defer j.mu.Unlock()
	for by, m := range j.made {
		if m.ended && !m.settled { // nor were they kept, if they were late
			delete(j.made, by)
		}
	}
	j.lines, j.renamed = nil, nil
	clear(j.touched)
	clear(j.handled)
}

// copySuffix is what a path of a conflict copy, or below one, has more than the original's.
var copySuffix = regexp.MustCompile(` \(conflict [a-z]+ r[0-9]+\)(?: [0-9]+)?(\.[^/]*)?(/|$)`)

// withoutCopies is the path to whose place a conflict copy, or what is below one, belongs.
func withoutCopies(p string) string { return copySuffix.ReplaceAllString(p, "$1$2") }

// deeds returns what each node's writer did to path in this round: to it, to something
// below it, to a directory above it as a whole, or to the same under a name that it had up to
// so many renames before or after. All names are connected by enough of them.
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

// story is what the journal has of a path, of directories above it, and of faults.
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
	j.touches("b", removed, sum("left")) // another's disk
	j.touches("a", removed, sum("replaced soon"), sum("replaced late"), sum("renamed, then replaced"))
	j.down("a")
	ago("while it was down", time.Hour)
	j.touches("a", removed, sum("while it was down"))
	due := j.due()
	for s, want := range map[string]bool{"left": true, "replaced late": true, "replaced soon": false,
		"renamed, then replaced": false, "while it was down": false} {
		if _, got := due[madeBy{"a", sum(s)}]; got != want {
			t.Errorf("%s: due %v", s, got)
		}
	}

	j.at("a", "rename", true, "d", "e")
	j.at("b", "removed", false, "d/f")
	for path, want := range map[string]map[string]deed{"e/f": {"a": renamed, "b": removed}, "d/g": {"a": renamed}, "e": {"a": renamed, "b": removed},
		"left": {"a": wrote}, "x": {}, "e (conflict a r7) 2/f": {"a": renamed, "b": removed}, "left (conflict b r12)": {"a": wrote}} {
		if got := j.deeds(path, 1); !maps.Equal(got, want) {
			t.Errorf("deeds at %s: %v, want %v", path, got, want)
		}
	}
}
