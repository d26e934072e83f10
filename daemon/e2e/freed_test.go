package e2e

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

const (
	// slackBytes is the absolute tolerance for headers in nearly empty packs.
	small = 2000
	// overheadRatio is the approximate number of packed bytes per byte of record headers, and
	// of live bytes per byte of manifests.
	headers = 1200
	// rewriteRatio is the compaction threshold: a pack is rewritten once 1/rewriteRatio of it
	// is garbage.
	spared = 64
)

// sizes maps content hashes to lengths in bytes.
type sizes map[[32]byte]int64

func total[K comparable](m map[K]int64) (n int64) {
	for _, x := range m {
		n += x
	}
	return n
}

func sizesOf(trees ...harness.Tree) sizes {
	out := make(sizes)
	for _, tree := range trees {
		for _, e := range tree {
			if e.Kind == "file" {
				out[e.Sum] = e.Size
			}
		}
	}
	return out
}

// gcModel predicts what each node's packs contain and how much garbage collection should free.
// It uses only the observed trees, the author of each change, the pack sizes and these rules:
//   - The author of a version packs it. Other nodes pack it some time after a pull displaces
//     it, even if they had packed and freed it before.
//   - Collection keeps the contents of the last five revisions and of tagged revisions. It
//     frees everything else, except small amounts in large packs.
//   - A thin node keeps only those contents that the last node, which has full history, does
//     not have. With reflinks, current files move from packs to clones, and move back once they
//     leave the tree.
type ledger struct {
	nodes  []*harness.Node
	of     map[*harness.Node]*account
	then   map[uint64]harness.Tree // the tree at each revision
	head   uint64
	tagged map[uint64]bool
}

// nodeModel is the state of one node in a gcModel.
type account struct {
	thin   bool
	packed sizes
	late   sizes // displaced files that are still in .lockstep/kept
	cloned sizes
	model  int64 // total bytes that gc should have freed
	said   int64 // total bytes that gc reported as freed
	left   int64 // size of the packs after the last collection
}

func newLedger(nodes []*harness.Node, thin int) *ledger {
	l := &ledger{nodes: nodes, of: make(map[*harness.Node]*account), then: map[uint64]harness.Tree{0: {}}, tagged: make(map[uint64]bool)}
	for i, n := range nodes {
		l.of[n] = &account{thin: i < thin, packed: make(sizes), late: make(sizes), cloned: make(sizes)}
	}
	return l
}

// recordEdit records the tree that results from a change made on the given node.
func (l *ledger) edited(by *harness.Node, head uint64, now harness.Tree) {
	was := l.then[l.head]
	there := sizesOf(now)
	for n, a := range l.of {
		if n == by {
			for p, e := range now {
				if _, cloned := a.cloned[e.Sum]; e.Kind == "file" && was[p].Sum != e.Sum && !cloned {
					a.packed[e.Sum] = e.Size
				}
			}
			continue
		}
		for s, size := range sizesOf(was) {
			if _, stays := there[s]; !stays {
				a.late[s] = size
			}
		}
	}
	l.then[head], l.head = now, head
}

// retained returns the revisions that the policy and tags retain.
func (l *ledger) retained() map[uint64]bool {
	out := maps.Clone(l.tagged)
	for r := l.head; r > 0 && r+5 > l.head; r-- {
		out[r] = true
	}
	return out
}

// needed returns the contents of the retained revisions. Unrecorded intermediate revisions
// contain nothing that the next recorded one does not.
func (l *ledger) needed() sizes {
	var trees []harness.Tree
	for r := range l.retained() {
		trees = append(trees, l.then[r])
	}
	return sizesOf(trees...)
}

// updateDisplaced marks displaced files that have disappeared as packed.
func (l *ledger) swept(t *testing.T) {
	t.Helper()
	for n, a := range l.of {
		waits := displaced(t, n)
		for s, size := range a.late {
			if _, ok := waits[s]; ok {
				continue
			}
			delete(a.late, s)
			if _, cloned := a.cloned[s]; !cloned {
				a.packed[s] = size
			}
		}
	}
}

// displacedSizes returns the sizes of n's displaced files.
func displaced(t *testing.T, n *harness.Node) sizes {
	t.Helper()
	kept, err := harness.Snapshot(at(n, ".lockstep/kept"))
	if !errors.Is(err, fs.ErrNotExist) {
		must(t, err)
	}
	return sizesOf(kept)
}

// collect runs gc on n and compares the result with the model. It repeats gc if a displaced
// file was packed concurrently, since gc may have missed it. A file that is packed but not yet
// removed shows up as freed and remaining bytes that exceed the initial size.
func (l *ledger) collect(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	a := l.of[n]
	if a.thin { // A thin node keeps chunks if it cannot ask its peers about them.
		must(t, harness.Until(ctx, n.Name+" to see all members online", func() error { return seesAll(ctx, n, len(l.nodes)) }))
	}
	l.swept(t)
	were := beside(t, n) // List these first, so that a file packed between the two reads is counted in one of them.
	had, freed := packBytes(t, n), int64(0)
	went := func() map[string]int64 { // files that may have been packed since
		now := beside(t, n)
		out := maps.Clone(were)
		maps.DeleteFunc(out, func(p string, _ int64) bool { _, there := now[p]; return there })
		return out
	}
	must(t, harness.Until(ctx, "a collection without concurrent packing", func() error {
		l.swept(t)
		before := len(a.late)
		freed += collected(t, ctx, n).Freed
		a.left = packBytes(t, n)
		if l.swept(t); len(a.late) != before {
			return fmt.Errorf("%s packed a displaced file", n.Name)
		}
		came := freed + a.left - had
		if unknown := abs(came - nearest(went(), came, 0)); len(displaced(t, n)) > 0 && unknown > (came+a.left)/100+small {
			return fmt.Errorf("%s is packing a displaced file", n.Name)
		}
		return nil
	}))
	waits := l.free(n)
	stays := total(a.packed)
	stays += (stays + total(l.needed())) / headers
	stays += nearest(waits, a.left-stays, a.left/spared)
	model := had - stays - min(max(0, a.left-stays), a.left/spared)
	model += nearest(went(), freed-model, 0)
	a.said += freed
	a.model += model
	l.check(t, n, freed, model, stays)
}

// unpackedFiles returns the sizes of n's displaced files and clones, by path. The node packs
// their unique content before removing them. A thin node can therefore pack the same content
// twice during one collect: once for the clone and, after freeing it, again for the displaced
// file.
func beside(t *testing.T, n *harness.Node) map[string]int64 {
	t.Helper()
	out := make(map[string]int64)
	for _, dir := range []string{filepath.Join(n.Home, "clones"), at(n, ".lockstep/kept")} {
		tree, err := harness.Snapshot(dir)
		if !errors.Is(err, fs.ErrNotExist) {
			must(t, err)
		}
		for p, e := range tree {
			if e.Kind == "file" {
				out[filepath.Join(dir, p)] = e.Size
			}
		}
	}
	return out
}

// nearestSubsetSum returns the subset sum of the given sizes that is closest to the range
// [want-slack, want].
func nearest[K comparable](of map[K]int64, want, slack int64) (best int64) {
	sums := map[int64]int64{0: 0} // Bucketing similar sums bounds the size of the map.
	for _, size := range of {
		for _, sum := range maps.Clone(sums) {
			sums[(sum+size)/small] = sum + size
		}
	}
	off := func(sum int64) int64 { return max(sum-want, want-slack-sum, 0) }
	for _, sum := range sums {
		if off(sum) < off(best) {
			best = sum
		}
	}
	return best
}

func abs(x int64) int64 { return max(x, -x) }

// free applies a collection on n to the model. It returns contents that may also remain in the
// packs: displaced files that still exist can already be packed if the node was killed before
// removing them, or failed to remove them.
func (l *ledger) free(n *harness.Node) (waits sizes) {
	a, keeper := l.of[n], l.of[l.nodes[len(l.nodes)-1]]
	needed, disk := l.needed(), sizesOf(l.then[l.head])
	if clones, err := filepath.Glob(filepath.Join(n.Home, "clones", "*")); a.thin && err == nil && len(clones)+len(a.cloned) > 0 {
		for s, size := range a.cloned {
			if _, ok := disk[s]; !ok {
				delete(a.cloned, s)
				a.packed[s] = size
			}
		}
		for s, size := range a.packed {
			if _, ok := disk[s]; ok {
				a.cloned[s] = size
			}
		}
	}
	needs := func(s [32]byte) bool {
		_, ok := needed[s]
		_, cloned := a.cloned[s]
		return ok && !cloned
	}
	for s, size := range a.packed {
		if a.thin && needs(s) && keeper.has(s, disk) {
			keeper.packed[s] = size // A node packs content before it promises to keep it.
			delete(a.packed, s)
		}
	}
	maps.DeleteFunc(a.packed, func(s [32]byte, _ int64) bool { return !needs(s) })
	waits = maps.Clone(a.late)
	maps.DeleteFunc(waits, func(s [32]byte, _ int64) bool {
		_, packed := a.packed[s]
		return packed || !needs(s) || a.thin && keeper.has(s, disk)
	})
	return waits
}

// has reports whether the node has the content with hash s.
func (a *account) has(s [32]byte, disk sizes) bool {
	_, packed := a.packed[s]
	_, late := a.late[s]
	_, there := disk[s]
	return packed || late || there
}

// checkTotals logs the totals of all collections on n and compares them with the model.
func (l *ledger) tell(t *testing.T, n *harness.Node) {
	t.Helper()
	a := l.of[n]
	if abs(a.said-a.model) > a.model/10+small {
		t.Errorf("gc on %s freed %d bytes in total, model predicts %d", n.Name, a.said, a.model)
	}
	t.Logf("%s: freed %d bytes (model %d, %+.2f%%); packs hold %d (model %d); %d bytes are live", n.Name,
		a.said, a.model, 100*float64(a.said-a.model)/float64(max(1, a.model)), a.left, total(a.packed), total(l.needed()))
}

// check compares the bytes freed and left by one collection with the model.
func (l *ledger) check(t *testing.T, n *harness.Node, freed, model, stays int64) {
	t.Helper()
	a := l.of[n]
	if abs(freed-model) > model/10+total(l.needed())/headers+small {
		t.Errorf("gc on %s freed %d bytes, model predicts %d", n.Name, freed, model)
	}
	if abs(a.left-stays) > total(a.packed)/10+small {
		t.Errorf("gc on %s left %d bytes, model predicts %d", n.Name, a.left, stays)
	}
}

// checkOnline returns an error unless n sees at least want members online.
func seesAll(ctx context.Context, n *harness.Node, want int) error {
	all, err := n.Client().Nodes(ctx)
	online := 0
	for _, m := range all {
		if m.Online {
			online++
		}
	}
	if err == nil && online < want {
		err = fmt.Errorf("%s sees %d members online", n.Name, online)
	}
	return err
}

// packBytes returns the total size of n's packs.
func packBytes(t *testing.T, n *harness.Node) (size int64) {
	t.Helper()
	packs, err := filepath.Glob(filepath.Join(n.Home, "packs", "*.pack"))
	must(t, err)
	for _, p := range packs {
		st, err := os.Stat(p)
		must(t, err)
		size += st.Size()
	}
	return size
}
