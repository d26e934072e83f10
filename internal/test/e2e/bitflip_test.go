package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// expectedVersions maps each path to the contents of its versions, oldest first.
type expectedVersions map[string][][]byte

// check reads every version on n and returns an error for the first mismatch.
func (r expectedVersions) check(ctx context.Context, n *harness.Node) error {
	for path, want := range r {
		i, target := len(want), api.Target{Folder: folderName, Rel: api.RawPath(path)}
		_, err := api.OpLog.Call(ctx, n.Client(), api.LogRequest{Target: target}, func(e api.LogEntry) error {
			if e.Version.Action == "set-aside" { // A repair keeps the corrupt file.
				return nil
			}
			if i--; i < 0 {
				return fmt.Errorf("%s has more than %d versions", path, len(want))
			}
			rev := api.Rev{Kind: api.RevNumber, Number: e.Version.Revision}
			var got bytes.Buffer
			if err := api.OpCat.Call(ctx, n.Client(), api.CatRequest{Target: target, Rev: rev}, func(api.CatInfo) io.Writer { return &got }); err != nil {
				return fmt.Errorf("%s@%d: %w", path, e.Version.Revision, err)
			}
			if !bytes.Equal(got.Bytes(), want[i]) {
				return fmt.Errorf("%s@%d has wrong content", path, e.Version.Revision)
			}
			return nil
		})
		if err == nil && i != 0 {
			err = fmt.Errorf("%s is missing %d versions", path, i)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// flipBit flips a random bit in file and describes its position.
func flipBit(t *testing.T, r *rand.Rand, file string) string {
	t.Helper()
	st, err := os.Stat(file)
	must(t, err)
	return flipBitInRange(t, r, file, 0, st.Size())
}

// flipBitInRange flips a random bit in the n bytes at offset from.
func flipBitInRange(t *testing.T, r *rand.Rand, file string, from, n int64) string {
	t.Helper()
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	at := from + r.Int64N(n)
	b := make([]byte, 1)
	_, err = f.ReadAt(b, at)
	must(t, err)
	b[0] ^= 1 << r.IntN(8)
	_, err = f.WriteAt(b, at)
	must(t, err)
	return fmt.Sprintf("byte %d of %s", at, filepath.Base(file))
}

// flipManifest flips a bit in a random manifest record. Manifests make up about 0.1% of a pack,
// so flipBit rarely hits one.
func flipManifest(t *testing.T, r *rand.Rand, n *harness.Node) string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(n.Home, "packs/*.pack"))
	must(t, err)
	type place struct {
		file string
		pack.Found
	}
	var all []place
	for _, name := range names {
		f, err := os.Open(name)
		must(t, err)
		st, err := f.Stat()
		must(t, err)
		longest := func(k uint8) int { return chunks.Kind(k).MaxLen() }
		_, err = pack.Scan(f, pack.HeaderLen, st.Size(), longest, func(x pack.Found) error {
			if chunks.Kind(x.Kind) == chunks.Node {
				all = append(all, place{name, x})
			}
			return nil
		})
		must(t, errors.Join(err, f.Close()))
	}
	if len(all) == 0 {
		t.Fatal("no pack holds a manifest")
	}
	x := all[r.IntN(len(all))]
	return "a manifest: " + flipBitInRange(t, r, x.file, x.Offset, x.Len())
}

// randomFile returns a random file that matches pattern, or "" if there is none.
func randomFile(t *testing.T, r *rand.Rand, pattern string) string {
	t.Helper()
	all, err := filepath.Glob(pattern)
	must(t, err)
	if len(all) == 0 {
		return ""
	}
	return all[r.IntN(len(all))]
}

// flipInTree simulates bit rot in a synced file. Real bit rot does not change the file's ctime,
// so flipInTree stops the node and stores the new stat data in its index.
func flipInTree(t *testing.T, ctx context.Context, r *rand.Rand, n *harness.Node, pattern string) string {
	t.Helper()
	f, err := n.Folder(ctx, folderName)
	must(t, err)
	folder, err := id.ParseFolder(f.ID)
	must(t, err)
	must(t, n.Stop(ctx))
	file := randomFile(t, r, filepath.Join(n.Tree, pattern))
	was, err := os.Stat(file)
	must(t, err)
	what := flipBit(t, r, file)
	must(t, os.Chtimes(file, time.Time{}, was.ModTime()))
	l, err := local.Open(filepath.Join(n.Home, "local"), local.Options{})
	must(t, err)
	p := id.Path(filepath.ToSlash(file[len(n.Tree)+1:]))
	row, had, err := l.Get(folder, p)
	must(t, err)
	if !had {
		t.Fatalf("%s is not in the index", p)
	}
	fs, err := vfs.OpenReal(n.Tree)
	must(t, err)
	old := row
	row.Stat, err = fs.Lstat(p)
	must(t, errors.Join(err, fs.Close()))
	b := l.NewBatch()
	b.Update(folder, reconcile.Update{Path: p, Old: old, New: row})
	must(t, b.Commit(true))
	must(t, l.Close())
	must(t, n.Start(ctx))
	return what
}

// flipAnywhere flips a bit in n's index, tree or packs.
func flipAnywhere(t *testing.T, ctx context.Context, r *rand.Rand, n *harness.Node) (what string) {
	t.Helper()
	switch kind := r.IntN(8); {
	case kind == 0 && randomFile(t, r, filepath.Join(n.Home, "local/*.sst")) != "":
		must(t, n.Stop(ctx))
		what = flipBit(t, r, randomFile(t, r, filepath.Join(n.Home, "local/*.sst")))
		must(t, n.Start(ctx))
		return what
	case kind < 4:
		return flipInTree(t, ctx, r, n, "f*")
	case kind < 6:
		return flipManifest(t, r, n)
	}
	return flipBit(t, r, randomFile(t, r, filepath.Join(n.Home, "packs/*.pack")))
}

// newNotices returns the lines of now that are not in before.
func newNotices(before, now string) string {
	was := strings.Split(before, "\n")
	return strings.Join(slices.DeleteFunc(strings.Split(now, "\n"), func(s string) bool { return slices.Contains(was, s) }), "\n")
}

// A flipped bit in a pack, manifest, index or synced file must be either detected or harmless,
// and repair must restore the data from the peer.
//
// LOCKSTEP_FLIPS sets the number of flips. Each depends only on its number and LOCKSTEP_SEED,
// so LOCKSTEP_FROM can resume a run.
func TestBitFlips(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	flips := envInt(t, "LOCKSTEP_FLIPS", scaleLong(20, 500))
	seed := uint64(envInt(t, "LOCKSTEP_SEED", 1))
	ctx := testContext(t, time.Minute+time.Duration(flips)*20*time.Second)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	ref := make(expectedVersions)
	r := rand.New(rand.NewPCG(seed, 0))
	for range 3 {
		for i := range 8 {
			data := make([]byte, 20+i*i*i*1500) // from a single chunk to several with a manifest
			for j := range data {
				data[j] = byte(r.Uint32())
			}
			path := fmt.Sprintf("f%d", i)
			ref[path] = append(ref[path], data)
			writeFile(t, a, path, data) // Write only on a, because overwriting a pulled file destroys the local copy of that version.
		}
		lockstep(t, ctx, a, 0, "wait", folderName, "--all", "--timeout", "1m")
	}
	// Wait until all old versions are in b's packs. Chunks in displaced files cannot be found
	// once the index is lost.
	must(t, a.Stop(ctx))
	must(t, harness.Until(ctx, "b to store every version locally", func() error { return ref.check(ctx, b) }))
	waitDisplacedPacked(t, ctx, b)
	must(t, a.Start(ctx))
	lockstep(t, ctx, b, 0, "history", "verify")
	found, harmless := 0, 0
	for i := envInt(t, "LOCKSTEP_FROM", 1); i <= flips; i++ {
		r := rand.New(rand.NewPCG(seed, uint64(i)))
		before, err := notices(ctx, b)
		must(t, err)
		what := flipAnywhere(t, ctx, r, b)
		afterFlip, err := notices(ctx, b)
		must(t, err)
		res, err := b.Run(ctx, "history", "verify")
		must(t, err)
		switch now, err := notices(ctx, b); {
		case res.Code == 5 || err != nil || now != afterFlip: // The node may restart to quarantine the corrupt store.
			found++
		case res.Code == 0:
			if added := newNotices(before, afterFlip); strings.Contains(added, "corrupt") { // The node rebuilt the store during startup.
				found++
				what += ", detected at startup"
			} else {
				harmless++
			}
			must(t, b.Partition(harness.Reset)) // Keep b from hiding corruption by reading from a.
			if err := ref.check(ctx, b); err != nil {
				t.Fatalf("flip %d, %s: undetected corruption: %v", i, what, err)
			}
			b.Heal()
		default:
			t.Fatalf("flip %d, %s: verify exits %d\n%s%s", i, what, res.Code, res.Stdout, res.Stderr)
		}
		must(t, harness.Until(ctx, fmt.Sprintf("flip %d, %s, to be repaired", i, what), func() error {
			res, err := b.Run(ctx, "history", "verify", "--repair")
			if err == nil && res.Code != 0 {
				err = fmt.Errorf("exit %d: %s%s", res.Code, res.Stdout, res.Stderr)
			}
			return err
		}))
		must(t, harness.WaitTree(ctx, snapshot(t, a), b))
		t.Logf("flip %d, %s: exit %d, repaired", i, what, res.Code)
	}
	t.Logf("%d flips found, %d harmless", found, harmless)
	must(t, a.Stop(ctx))
	must(t, ref.check(ctx, b))
	must(t, a.Start(ctx))
	if l := conflicts(t, ctx, a, "--all"); len(l) > 0 {
		t.Errorf("got %d conflicts, want none", len(l))
	}
	lockstep(t, ctx, a, 0, "history", "verify")
}
