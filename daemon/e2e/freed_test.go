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
	// small is how many bytes headers may take where there is little else.
	small = 2000
	// headers take about one byte for so many of what is packed, and manifests for so many of what is needed, wherever that is.
	headers = 1200
	// spared is of how many parts of a pack one must be dead for a collection to write it anew.
	spared = 64
)

// sizes are the lengths of contents, by their hashes.
type sizes map[[32]byte]int64

// total is the sum of some lengths.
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

// ledger is a model of what the packs of each node hold, and of what a collection has to free there. All that it knows is
// what the disks held, who changed it, how long the packs are, and these rules of the design:
//   - Who puts something at a path has packed it. The others pack it when a change that comes to them displaces it, some
//     time later, also where it was packed before and a collection has freed it meanwhile.
//   - A collection leaves what the last five revisions and those with a tag hold, and frees all else, but for little in large packs.
//   - On a thin node it leaves of that only what the last node, which keeps everything, does not have. Where files can be
//     cloned what is on the disk moves to a clone, and back into the packs, to be freed there, once it is on no disk.
type ledger struct {
	nodes  []*harness.Node
	of     map[*harness.Node]*account
	then   map[uint64]harness.Tree // what the disks held at a revision
	head   uint64
	tagged map[uint64]bool
}

// account is one node's part of it.
type account struct {
	thin   bool
	packed sizes
	late   sizes // displaced, and in .lockstep/kept yet
	cloned sizes
	model  int64 // bytes that collections had to free,
	said   int64 // and those that they say they have
	left   int64 // bytes of the packs after the last one
}

func newLedger(nodes []*harness.Node, thin int) *ledger {
	l := &ledger{nodes: nodes, of: make(map[*harness.Node]*account), then: map[uint64]harness.Tree{0: {}}, tagged: make(map[uint64]bool)}
	for i, n := range nodes {
		l.of[n] = &account{thin: i < thin, packed: make(sizes), late: make(sizes), cloned: make(sizes)}
	}
	return l
}

// edited notes what all disks hold after a change that was made on one.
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

// retained are the revisions that stay.
func (l *ledger) retained() map[uint64]bool {
	out := maps.Clone(l.tagged)
	for r := l.head; r > 0 && r+5 > l.head; r-- {
		out[r] = true
	}
	return out
}

// needed is what those hold. One that was made on the way to a recorded one has nothing that this does not have too.
func (l *ledger) needed() sizes {
	var trees []harness.Tree
	for r := range l.retained() {
		trees = append(trees, l.then[r])
	}
	return sizesOf(trees...)
}

// swept notes which displaced files have gone, and are packed.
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

// displaced are the files that others' versions have replaced on a node, and that it has not put away yet.
func displaced(t *testing.T, n *harness.Node) sizes {
	t.Helper()
	kept, err := harness.Snapshot(at(n, ".lockstep/kept"))
	if !errors.Is(err, fs.ErrNotExist) {
		must(t, err)
	}
	return sizesOf(kept)
}

// collect runs `gc` on a node, and again where a displaced file was packed meanwhile: it may have come too late. One that is
// packed and has not gone yet shows by more bytes than there were, freed and left together.
func (l *ledger) collect(t *testing.T, ctx context.Context, n *harness.Node) {
	t.Helper()
	a := l.of[n]
	if a.thin { // it would keep what it cannot ask about
		must(t, harness.Until(ctx, n.Name+" to see all", func() error { return seesAll(ctx, n, len(l.nodes)) }))
	}
	l.swept(t)
	were := beside(t, n) // first: one that is packed and goes between the two looks must be in either
	had, freed := packBytes(t, n), int64(0)
	went := func() map[string]int64 { // what may have been packed since
		now := beside(t, n)
		out := maps.Clone(were)
		maps.DeleteFunc(out, func(p string, _ int64) bool { _, there := now[p]; return there })
		return out
	}
	must(t, harness.Until(ctx, "a collection beside which nothing is packed", func() error {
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

// beside are the files that a node has beside its packs, with their lengths: displaced ones, and clones. When it lets one go it
// packs what nothing else holds. So a content can come twice within a collect: a thin node gives up the clone of a file that
// another member's version has displaced, frees what that held, and packs it again when the displaced file goes.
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

// nearest is the sum of some of the lengths, or of none, that is nearest to want, or to what is less by up to slack.
func nearest[K comparable](of map[K]int64, want, slack int64) (best int64) {
	sums := map[int64]int64{0: 0} // by what is about the same: few enough, however many files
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

// free is what a collection does, in the model. waits is what it leaves besides, if it is in the packs: that of displaced files which
// are there yet, since the node was killed between packing and dropping them, or could not drop them.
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
			keeper.packed[s] = size // it promises that of packs alone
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

// has reports whether a node has a content.
func (a *account) has(s [32]byte, disk sizes) bool {
	_, packed := a.packed[s]
	_, late := a.late[s]
	_, there := disk[s]
	return packed || late || there
}

// tell logs a node's figures, and compares those of all its collections.
func (l *ledger) tell(t *testing.T, n *harness.Node) {
	t.Helper()
	a := l.of[n]
	if abs(a.said-a.model) > a.model/10+small {
		t.Errorf("collections on %s say that they have freed %d bytes; the model's figure is %d", n.Name, a.said, a.model)
	}
	t.Logf("%s: gc freed %d bytes, the model %d (%+.2f %%); packs have %d, the model's %d, of %d that are needed", n.Name,
		a.said, a.model, 100*float64(a.said-a.model)/float64(max(1, a.model)), a.left, total(a.packed), total(l.needed()))
}

// check compares with the model what one collection on a node says that it has freed, and what is left.
func (l *ledger) check(t *testing.T, n *harness.Node, freed, model, stays int64) {
	t.Helper()
	a := l.of[n]
	if abs(freed-model) > model/10+total(l.needed())/headers+small {
		t.Errorf("a collection on %s says that it has freed %d bytes; the model's figure is %d", n.Name, freed, model)
	}
	if abs(a.left-stays) > total(a.packed)/10+small {
		t.Errorf("collections on %s have left %d bytes; the model's figure is %d", n.Name, a.left, stays)
	}
}

// seesAll is an error while a node does not see so many members online.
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

// packBytes is how long a node's packs are.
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
