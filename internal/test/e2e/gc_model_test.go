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

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

const (
	// slackBytes is the absolute tolerance for headers in nearly empty packs.
	slackBytes = 2000
	// overheadRatio is the approximate number of packed bytes per byte of record headers, and
	// of live bytes per byte of manifests.
	overheadRatio = 1200
	// rewriteRatio is the compaction threshold: a pack is rewritten once 1/rewriteRatio of it
	// is garbage.
	rewriteRatio = 64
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
//   - Keepers and the author of a version pack it. Other nodes pack it some time after a pull
//     displaces it, even if they had packed and freed it before.
//   - Collection keeps the contents of the last five revisions and of tagged revisions. It
//     frees everything else, except small amounts in large packs.
//   - A thin node evicts everything, because the other nodes are keepers and have caught up. With
//     reflinks, current files move from packs to clones, and move back once they leave the tree.
//   - A thin node packs copies of current files for undo, some time after a change or a restart.
type gcModel struct {
	nodes  []*harness.Node
	byNode map[*harness.Node]*nodeModel
	trees  map[uint64]harness.Tree // the tree at each revision
	head   uint64
	tagged map[uint64]bool
}

// nodeModel is the state of one node in a gcModel.
type nodeModel struct {
	thin      bool
	packed    sizes
	displaced sizes // displaced files that are still in .lockstep/kept
	cloned    sizes
	wantFreed int64 // total bytes that gc should have freed
	gotFreed  int64 // total bytes that gc reported as freed
	remaining int64 // size of the packs after the last collection
}

func newGCModel(nodes []*harness.Node, thin int) *gcModel {
	g := &gcModel{nodes: nodes, byNode: make(map[*harness.Node]*nodeModel), trees: map[uint64]harness.Tree{0: {}}, tagged: make(map[uint64]bool)}
	for i, n := range nodes {
		g.byNode[n] = &nodeModel{thin: i < thin, packed: make(sizes), displaced: make(sizes), cloned: make(sizes)}
	}
	return g
}

// recordEdit records the tree that results from a change made on the given node.
func (g *gcModel) recordEdit(by *harness.Node, head uint64, now harness.Tree) {
	previous := g.trees[g.head]
	present := sizesOf(now)
	for n, a := range g.byNode {
		if n == by || !a.thin {
			for p, e := range now {
				if _, cloned := a.cloned[e.Sum]; e.Kind == "file" && previous[p].Sum != e.Sum && !cloned {
					a.packed[e.Sum] = e.Size
				}
			}
			continue
		}
		for s, size := range sizesOf(previous) {
			if _, stays := present[s]; !stays {
				a.displaced[s] = size
			}
		}
	}
	g.trees[head], g.head = now, head
}

// retained returns the revisions that the policy and tags retain.
func (g *gcModel) retained() map[uint64]bool {
	out := maps.Clone(g.tagged)
	for r := g.head; r > 0 && r+5 > g.head; r-- {
		out[r] = true
	}
	return out
}

// needed returns the contents of the retained revisions. Unrecorded intermediate revisions
// contain nothing that the next recorded one does not.
func (g *gcModel) needed() sizes {
	var trees []harness.Tree
	for r := range g.retained() {
		trees = append(trees, g.trees[r])
	}
	return sizesOf(trees...)
}

// updateDisplaced marks displaced files that have disappeared as packed.
func (g *gcModel) updateDisplaced(t *testing.T) {
	t.Helper()
	for n, a := range g.byNode {
		pending := displacedSizes(t, n)
		for s, size := range a.displaced {
			if _, ok := pending[s]; ok {
				continue
			}
			delete(a.displaced, s)
			if _, cloned := a.cloned[s]; !cloned {
				a.packed[s] = size
			}
		}
	}
}

// displacedSizes returns the sizes of n's displaced files.
func displacedSizes(t *testing.T, n *harness.Node) sizes {
	t.Helper()
	kept, err := harness.Snapshot(treePath(n, ".lockstep/kept"))
	if !errors.Is(err, fs.ErrNotExist) {
		must(t, err)
	}
	return sizesOf(kept)
}

// collect runs gc on n and compares the result with the model. It repeats gc if a displaced
// file was packed concurrently, since gc may have missed it. A file that is packed but not yet
// removed shows up as freed and remaining bytes that exceed the initial size.
func (g *gcModel) collect(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	a := g.byNode[n]
	if a.thin { // A thin node keeps chunks if it cannot reach the leader.
		must(t, harness.Until(ctx, n.Name+" to see all members online", func() error { return checkOnline(ctx, n, len(g.nodes)) }))
		lockstep(t, ctx, n, 0, "wait", folderName, "--linearizable")
	}
	g.updateDisplaced(t)
	unpacked := unpackedFiles(t, n) // List these first, so that a file packed between the two reads is counted in one of them.
	initial, freed := packBytes(t, n), int64(0)
	packable := func() map[string]int64 { // files that may have been packed since
		now := unpackedFiles(t, n)
		out := maps.Clone(unpacked)
		maps.DeleteFunc(out, func(p string, _ int64) bool { _, present := now[p]; return present })
		for p, e := range g.trees[g.head] {
			if a.thin && e.Kind == "file" { // a copy for undo
				out[p] = e.Size
			}
		}
		return out
	}
	must(t, harness.Until(ctx, "a collection without concurrent packing", func() error {
		g.updateDisplaced(t)
		before := len(a.displaced)
		sizeBefore := packBytes(t, n)
		freedNow := runGC(t, ctx, n).Freed
		freed += freedNow
		a.remaining = packBytes(t, n)
		if a.thin && freedNow+a.remaining-sizeBefore > slackBytes {
			return fmt.Errorf("%s packed a file, perhaps after the collection", n.Name)
		}
		added := freed + a.remaining - initial
		if unknown := abs(added - nearestSubsetSum(packable(), added, 0)); len(displacedSizes(t, n)) > 0 && unknown > (added+a.remaining)/100+slackBytes {
			return fmt.Errorf("%s is packing a displaced file", n.Name)
		}
		// This comes last, because the check above misses a file that was removed while it ran.
		g.updateDisplaced(t)
		if len(a.displaced) != before {
			return fmt.Errorf("%s packed a displaced file", n.Name)
		}
		return nil
	}))
	pending := g.free(n)
	stays := total(a.packed)
	stays += (stays + total(g.needed())) / overheadRatio
	stays += nearestSubsetSum(pending, a.remaining-stays, a.remaining/rewriteRatio)
	model := initial - stays - min(max(0, a.remaining-stays), a.remaining/rewriteRatio)
	model += nearestSubsetSum(packable(), freed-model, 0)
	a.gotFreed += freed
	a.wantFreed += model
	g.check(t, n, freed, model, stays)
}

// unpackedFiles returns the sizes of n's displaced files and clones, by path. The node packs
// their unique content before removing them. A thin node can therefore pack the same content
// twice during one collect: once for the clone and, after freeing it, again for the displaced
// file.
func unpackedFiles(t *testing.T, n *harness.Node) map[string]int64 {
	t.Helper()
	out := make(map[string]int64)
	for _, dir := range []string{filepath.Join(n.Home, "clones"), treePath(n, ".lockstep/kept")} {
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
func nearestSubsetSum[K comparable](of map[K]int64, want, slack int64) (best int64) {
	sums := map[int64]int64{0: 0} // Bucketing similar sums bounds the size of the map.
	for _, size := range of {
		for _, sum := range maps.Clone(sums) {
			sums[(sum+size)/slackBytes] = sum + size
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
func (g *gcModel) free(n *harness.Node) (pending sizes) {
	a := g.byNode[n]
	needed, disk := g.needed(), sizesOf(g.trees[g.head])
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
		return ok && !cloned && !a.thin
	}
	maps.DeleteFunc(a.packed, func(s [32]byte, _ int64) bool { return !needs(s) })
	pending = maps.Clone(a.displaced)
	maps.DeleteFunc(pending, func(s [32]byte, _ int64) bool {
		_, packed := a.packed[s]
		return packed || !needs(s)
	})
	return pending
}

// checkTotals logs the totals of all collections on n and compares them with the model.
func (g *gcModel) checkTotals(t *testing.T, n *harness.Node) {
	t.Helper()
	a := g.byNode[n]
	if abs(a.gotFreed-a.wantFreed) > a.wantFreed/10+slackBytes {
		t.Errorf("gc on %s freed %d bytes in total, model predicts %d", n.Name, a.gotFreed, a.wantFreed)
	}
	t.Logf("%s: freed %d bytes (model %d, %+.2f%%); packs hold %d (model %d); %d bytes are live", n.Name,
		a.gotFreed, a.wantFreed, 100*float64(a.gotFreed-a.wantFreed)/float64(max(1, a.wantFreed)), a.remaining, total(a.packed), total(g.needed()))
}

// check compares the bytes freed and left by one collection with the model.
func (g *gcModel) check(t *testing.T, n *harness.Node, freed, model, stays int64) {
	t.Helper()
	a := g.byNode[n]
	if abs(freed-model) > model/10+total(g.needed())/overheadRatio+slackBytes {
		t.Errorf("gc on %s freed %d bytes, model predicts %d", n.Name, freed, model)
	}
	if abs(a.remaining-stays) > total(a.packed)/10+slackBytes {
		t.Errorf("gc on %s left %d bytes, model predicts %d", n.Name, a.remaining, stays)
	}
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
