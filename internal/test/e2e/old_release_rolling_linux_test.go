package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// Three members and a guest are upgraded one at a time while all of them write.
func TestOldRelease(t *testing.T) {
	r := newReleaseTest(t, 15*time.Minute)
	cluster := r.start(r.old, r.old, r.old)
	a, b, c := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
	ids := make(map[*harness.Node]string)
	for _, n := range cluster.Nodes {
		ids[n] = r.status(n).Node.ID
		// Links need this. It takes effect at the next start.
		settings := fmt.Appendf(nil, "webdav_listen = %q\n", freeAddress(t))
		must(t, os.WriteFile(filepath.Join(n.Home, "config.toml"), settings, 0o600))
	}
	guest := r.addGuest(a, "guest", r.old)
	load := newUpgradeLoad(r, a, b, c, guest)

	// Rows are compared after each stage, because later commands could overwrite one that differs.
	stage := func(name string, want level.Level, steps func()) {
		t.Log(name)
		load.during(steps)
		load.checkTrees()
		r.checkSameRows(cluster)
		r.checkLevel(want, a, b, c)
		for _, n := range cluster.Nodes {
			if r.status(n).Node.ID != ids[n] {
				t.Fatalf("%s has rejoined, which hides a divergence", n.Name)
			}
		}
	}
	work := func(leader, author, other *harness.Node) {
		r.lead(cluster, leader)
		load.waitProgress()
		r.useCommands(author, other, author.Name+"-under-"+leader.Name)
	}
	stage("one member is upgraded", level.Floor, func() {
		load.upgrade(a)
		work(c, a, b)
		work(a, a, b)
	})
	stage("the guest and a second member are upgraded", level.Floor, func() {
		load.upgrade(guest)
		load.upgrade(b)
		work(b, c, a)
		work(c, b, c)
	})
	stage("the last member is upgraded while it leads", level.Floor, func() {
		r.lead(cluster, c)
		load.upgrade(c)
	})
	stage("the upgrade is finished", level.Latest, func() { r.finish(a) })
	load.checkHistory(cluster)
}

// useCommands has n propose many kinds of commands in a new folder, which other also syncs. Settings are left at
// their defaults at first, so a feature that is on by default but needs a higher level makes this fail.
func (r releaseTest) useCommands(n, other *harness.Node, folder string) {
	t := r.t
	path := func(on *harness.Node, name string) string { return filepath.Join(on.Tree+"-"+folder, name) }
	save := func(name, content string) {
		must(t, os.WriteFile(path(n, name), []byte(content), 0o644))
		r.run(n, "wait", folder, "--all")
	}
	editOnBoth := func(ours, theirs string) {
		r.run(other, "folder", "pause", folder)
		must(t, os.WriteFile(path(other, "f.txt"), []byte(theirs), 0o644))
		must(t, os.WriteFile(path(n, "f.txt"), []byte(ours), 0o644))
		r.run(n, "wait", folder)
		r.run(other, "folder", "resume", folder)
		r.run(other, "wait", folder, "--all")
	}
	for _, on := range []*harness.Node{n, other} {
		must(t, os.Mkdir(path(on, ""), 0o755))
		r.run(on, "folder", "add", path(on, ""), "--name", folder)
	}

	// Files and history
	const text = "1\n2\n3\n4\n5\n"
	must(t, os.Mkdir(path(n, "dir"), 0o755))
	must(t, os.Symlink("f.txt", path(n, "symlink")))
	save("dir/secret", "secret of "+folder)
	save("f.txt", text)
	r.run(n, "history", "tag", "first", folder)
	r.run(n, "history", "commit", path(n, ""), "-m", "Rename", "--", "mv", path(n, "dir"), path(n, "moved"))
	must(t, os.Remove(path(n, "moved/secret")))
	save("f.txt", "a mistake")
	r.run(n, "undo", folder+":f.txt")
	r.run(n, "undo", "--deleted", folder+":moved/secret")
	waitContent(t, r.ctx, path(other, "moved/secret"), "secret of "+folder)

	// Conflicts
	editOnBoth("ours", "theirs")
	open := conflicts(t, r.ctx, n)
	if len(open) != 1 {
		t.Fatalf("conflicts: %+v, want one", open)
	}
	r.run(n, "conflicts", "resolve", open[0].ID, "--keep", "other")
	waitContent(t, r.ctx, path(n, "f.txt"), "theirs")
	r.run(n, "rollback", folder+"@first", "--yes")
	waitContent(t, r.ctx, path(other, "f.txt"), text)

	// Shares and members
	r.run(n, "share", "add", folder, "reader")
	r.run(n, "share", "set", folder, "reader", "--write", "--quota", "1GiB")
	r.run(n, "share", "add", folder, "phone", "--webdav")
	r.run(n, "share", "rm", folder, "phone")
	r.run(n, "share", "link", folder+":f.txt")
	r.run(n, "share", "link", folder+":f.txt@first")
	r.run(n, "share", "link", folder+":dir", "--upload-only")
	r.run(n, "invite", "revoke", r.run(n, "invite"))
	r.run(n, "machine", "set", other.Name, "vote=always")
	r.run(n, "machine", "set", other.Name, "vote=auto")

	// Settings and erasure
	r.run(n, "folder", "set", folder, "merge=text", "copies=3")
	editOnBoth("top\n"+text, text+"bottom\n")
	waitContent(t, r.ctx, path(n, "f.txt"), "top\n"+text+"bottom\n")
	save("dir/secret", "redacted")
	r.run(n, "history", "purge", folder+":dir/secret", "--keep-current", "--yes")
	r.run(n, "history", "tag", "last", folder)
	r.run(n, "history", "tag", "--delete", "first", folder)
	r.run(n, "folder", "set", folder, "retention=last=8")
	r.run(n, "folder", "retention", folder, "--apply")
	r.run(n, "folder", "rm", folder, "--everywhere")
	r.run(n, "folder", "restore", folder)
}

// checkSameRows stops all nodes at the same applied index, compares every row of their metadata, and starts them.
func (r releaseTest) checkSameRows(c *harness.Cluster) {
	t := r.t
	t.Helper()
	const appliedIndexKey = "a"
	first := c.Nodes[0]
	rows := make(map[*harness.Node]map[string]string)
	// Nodes also propose commands by themselves, so one may be stopped too early.
	must(t, harness.Until(r.ctx, "the nodes to stop at the same index", func() error {
		for _, n := range c.Nodes {
			r.run(n, "wait", folderName, "--linearizable")
		}
		var stopping sync.WaitGroup
		for _, n := range c.Nodes {
			stopping.Go(func() {
				if err := n.Stop(r.ctx); err != nil {
					t.Error(err)
				}
			})
		}
		stopping.Wait()
		for _, n := range c.Nodes {
			rows[n] = readMetaRows(t, n)
			must(t, n.Start(r.ctx))
		}
		r.waitConnected(c)
		for _, n := range c.Nodes {
			if got, want := rows[n][appliedIndexKey], rows[first][appliedIndexKey]; got != want || got == "" {
				return fmt.Errorf("%s is at %x, and %s at %x", n.Name, got, first.Name, want)
			}
		}
		return nil
	}))

	for _, n := range c.Nodes[1:] {
		for key, want := range rows[first] {
			if got, ok := rows[n][key]; !ok || got != want {
				t.Errorf("row %q is %x on %s, but %x on %s (present: %v)", key, want, first.Name, got, n.Name, ok)
			}
		}
		for key := range rows[n] {
			if _, ok := rows[first][key]; !ok {
				t.Errorf("row %q is on %s, but not on %s", key, n.Name, first.Name)
			}
		}
	}
	t.Logf("compared %d rows", len(rows[first]))
}

// readMetaRows returns the metadata of a stopped node. It opens a copy, so that this build never writes to
// the store of the old release.
func readMetaRows(t *testing.T, n *harness.Node) map[string]string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "meta")
	copyDir(t, filepath.Join(n.Home, "meta"), dir)
	st, err := store.Open(dir, store.Options{})
	must(t, err)
	defer func() { must(t, st.Close()) }()
	db, release := st.Acquire()
	defer release()
	it, err := db.Iter(nil, nil)
	must(t, err)
	rows := make(map[string]string)
	for it.Next() {
		rows[string(it.Key())] = string(it.Value())
	}
	must(t, it.Err())
	must(t, it.Close())
	return rows
}

// upgradeLoad saves files on several machines, whether or not their daemons are running.
type upgradeLoad struct {
	releaseTest
	journal *harness.Journal
	writers map[*harness.Node]*upgradeWriter
}

// upgradeWriter is the state of the load on one machine.
type upgradeWriter struct {
	program      sync.Mutex // guards the node's Binary
	saves        int
	acknowledged [][]byte     // the contents for which `lockstep wait` succeeded
	progress     atomic.Int64 // the length of acknowledged, for other goroutines
}

func newUpgradeLoad(r releaseTest, nodes ...*harness.Node) *upgradeLoad {
	l := &upgradeLoad{releaseTest: r, journal: harness.NewJournal(), writers: map[*harness.Node]*upgradeWriter{}}
	for _, n := range nodes {
		l.writers[n] = &upgradeWriter{}
	}
	return l
}

// during runs steps while all machines write.
func (l *upgradeLoad) during(steps func()) {
	var writing sync.WaitGroup
	defer writing.Wait()
	ctx, stop := context.WithCancel(l.ctx)
	defer stop()
	for n := range l.writers {
		writing.Go(func() {
			for ctx.Err() == nil {
				if err := l.save(ctx, n); err != nil {
					l.t.Error(err)
					return
				}
				time.Sleep(300 * time.Millisecond) // Leave some CPU for the steps.
			}
		})
	}
	l.waitProgress()
	steps()
	l.waitProgress()
}

// save adds a file, and overwrites the one that is named after n, whose earlier content is then only in history.
func (l *upgradeLoad) save(ctx context.Context, n *harness.Node) error {
	w := l.writers[n]
	w.saves++
	added := fmt.Sprintf("%s-files/%d", n.Name, w.saves)
	if err := l.journal.Write(n.Tree, added, []byte(added), true); err != nil {
		return err
	}
	// Renames and deletions have their own rules, also for a guest's quota.
	var err error
	switch previous := fmt.Sprintf("%s-files/%d", n.Name, w.saves-1); w.saves % 4 {
	case 2:
		err = l.journal.Rename(n.Tree, previous, previous+" renamed")
	case 3:
		err = l.journal.Remove(n.Tree, previous)
	}
	if err != nil {
		return err
	}
	content := fmt.Appendf(nil, "save %d on %s", w.saves, n.Name)
	if err := l.journal.Write(n.Tree, n.Name, content, w.saves%2 == 0); err != nil {
		return err
	}

	w.program.Lock()
	defer w.program.Unlock()
	if res, err := n.Run(ctx, "wait", folderName); err == nil && res.Code == 0 {
		w.acknowledged = append(w.acknowledged, content)
		w.progress.Add(1)
	}
	return nil
}

// waitProgress waits until each machine has made another save and had it acknowledged.
func (l *upgradeLoad) waitProgress() {
	l.t.Helper()
	want := make(map[*harness.Node]int64)
	for n, w := range l.writers {
		want[n] = w.progress.Load() + 2 // The first may already be under way.
	}
	for n, w := range l.writers {
		eventually(l.t, l.ctx, "saves on "+n.Name, func() bool { return w.progress.Load() >= want[n] })
	}
}

func (l *upgradeLoad) upgrade(n *harness.Node) {
	l.t.Helper()
	must(l.t, n.Stop(l.ctx))
	w := l.writers[n]
	w.program.Lock()
	n.Binary = binary
	w.program.Unlock()
	must(l.t, n.Start(l.ctx))
	l.waitProgress()
}

// checkTrees waits until each machine has the latest content of every file.
func (l *upgradeLoad) checkTrees() {
	l.t.Helper()
	for n := range l.writers {
		must(l.t, harness.Until(l.ctx, "all saves to reach "+n.Name, func() error {
			if wrong := l.journal.Check(snapshot(l.t, n)); len(wrong) > 0 {
				return fmt.Errorf("wrong files: %s", harness.Summary(wrong))
			}
			return nil
		}))
	}
}

// checkHistory reads every acknowledged save back from history, from each member in turn.
func (l *upgradeLoad) checkHistory(c *harness.Cluster) {
	t := l.t
	for author, w := range l.writers {
		revisions := make(map[string]uint64)
		log := l.run(c.Nodes[0], "log", folderName+":"+author.Name, "--json", "-n", "1000000")
		for _, v := range decode[[]api.LogVersion](t, log) {
			revisions[v.Content] = v.Revision
		}
		for i, content := range w.acknowledged {
			revision, ok := revisions[hexSum(content)]
			if !ok {
				t.Errorf("%q was acknowledged, but is not in history", content)
				continue
			}
			target := fmt.Sprintf("%s:%s@%d", folderName, author.Name, revision)
			if got := l.run(c.Nodes[i%len(c.Nodes)], "history", "cat", target); got != string(content) {
				t.Errorf("%s is %q, want %q", target, got, content)
			}
		}
		t.Logf("%d of %d saves on %s were acknowledged", len(w.acknowledged), w.saves, author.Name)
	}
	if open := conflicts(t, l.ctx, c.Nodes[0]); len(open) > 0 {
		t.Errorf("each file has one writer, but there are conflicts: %+v", open)
	}
}
