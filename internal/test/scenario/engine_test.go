//go:build unix

package scenario

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher/settle"
)

// refuseContent makes the cluster refuse the node's commits of a text, the given number of times.
func (n *node) refuseContent(text string, times int) {
	sum := n.cluster.digest([]byte(text))
	n.cluster.reconfigure(func() {
		n.refuse = func(cmd command.CommitCmd) bool {
			if times == 0 || !slices.ContainsFunc(cmd.Changes, func(c entry.Change) bool { return c.New.Hash == sum }) {
				return false
			}
			times--
			return true
		}
	})
}

func TestRefusedCommitIsRetriedInOrder(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("given f=0", "a: offline", "a: write f=1", "a: write f=2", "a: mv f g", "a: write g=3")
		c.node("a").refuseContent("1", 1)
		c.run("sync", "tree g=3; conflicts 0; log g 0 1 2 3")
	})
}

func TestRefusedCommitIsReported(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("a: offline", "a: write f=1", "a: write g=2")
		c.node("a").refuseContent("1", -1)
		c.run("a: online; blocked f g; why f blocked; nowait")
		c.node("a").refuseContent("1", 0)
		c.run("a: await wait", "sync", "tree f=1 g=2")
	})
}

// createLarge returns the commands that atomically create a file that is read in the background.
func createLarge(path string) string {
	return fmt.Sprintf("write ../large=x; truncate ../large %d; mv ../large %s", chunks.LocateBytes, path)
}

func TestGitObjectsAreSentBeforeRefs(t *testing.T) {
	withCluster(t, func(c *cluster) {
		const pack = ".git/objects/pack/1.pack"
		c.run("given .git/refs/main=1 .git/objects/ab/loose=1 .git/objects/pack/", "b: stop")
		resume := c.node("a").stallReads(pack, time.Hour)
		c.run("a: "+createLarge(pack)+"; await why "+pack+" hashing; nowait",
			"a: write .git/refs/main=2; rm .git/objects/ab; write f=1; nowait",
			"await head has f=1", "head has .git/refs/main=1 .git/objects/ab/loose=1")
		resume()
		c.run("a: wait; why "+pack+" in_sync", "head has .git/refs/main=2; head lacks .git/objects/ab")
	})
}

func TestGitObjectsAreInstalledBeforeRefs(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("given .git/refs/main=1 .git/objects/ab/loose=1 .git/objects/pack/")
		resume := c.node("b").stallDownloads()
		c.run("a: random .git/objects/pack/1.pack 9000000", "a: write .git/refs/main=2; rm .git/objects/ab", "a: write f=1",
			"b: await has f=1; has .git/refs/main=1 .git/objects/ab/loose=1")
		resume()
		c.run("sync", "has .git/refs/main=2")
	})
}

// Git removes the directories of the objects that it has packed, and soon creates them again.
func TestGitPackIsInstalledBeforeReplacedDirectories(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("given .git/objects/ab/loose=1 .git/objects/pack/")
		resume := c.node("b").stallDownloads()
		c.run("a: random .git/objects/pack/1.pack 9000000", "a: rm .git/objects/ab", "a: write .git/objects/ab/new=2",
			"a: write f=1", "b: await has f=1", "a: write g=1", "b: await has g=1; has .git/objects/ab/loose=1")
		resume()
		c.run("sync", "has .git/objects/ab/new=2")
	})
}

func TestEditOvertakesDownloads(t *testing.T) {
	for name, size := range map[string]int{"videos": 9 << 20, "photos": 2 << 20} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(c *cluster) {
				resume := c.node("b").stallDownloads()
				for i := range 3 {
					c.run(fmt.Sprintf("a: random %d %d", i, size+i))
				}
				c.run("a: write f=1", "b: await has f=1; tree f=1")
				resume()
				c.run("sync")
			})
		})
	}
}

func TestEditOvertakesImport(t *testing.T) {
	withCluster(t, func(c *cluster) {
		// At this speed, the import takes longer than a line may.
		resume := c.node("a").stallReads("import/", time.Second)
		c.run("a: fill ../import 200; mv ../import import; nowait", "await head has import/",
			"a: write z=1; nowait", "b: await has z=1; lacks import/99")
		resume()
		c.run("sync")
	})
}

func TestWaitIncludesWriteDuringHashing(t *testing.T) {
	withCluster(t, func(c *cluster) {
		a := c.node("a")
		resume := a.stallReads("large", time.Hour)
		c.run("b: stop", "a: "+createLarge("large")+"; await why large hashing; append large more; nowait")
		time.AfterFunc(500*time.Millisecond, resume) // The outcome must be the same whenever this happens.
		a.flush(t.Context())
		c.checkConverged()
	})
}

// A later report of a file must not end a wait for the earlier one, which was never queued.
func TestWaitIncludesFileThatIsReportedAgain(t *testing.T) {
	for name, tc := range map[string]struct{ before, during string }{
		"scan":           {before: "append d/large more; "},
		"edit":           {during: "append d/large more; "},
		"replacement":    {during: createLarge("d/large") + "; "},
		"rename":         {during: "mv d/large d/large2; "},
		"renamed parent": {during: "mv d d2; "},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(c *cluster) {
				const pause = 300 * time.Millisecond // The outcome must be the same however far the waits come.
				c.run("given d/", "b: stop")
				a := c.node("a")
				resume := a.stallReads("d/large", time.Hour)
				c.run("a: " + createLarge("d/large") + "; await why d/large hashing; " + tc.before + "nowait")
				flushed := make(chan error, 1)
				go func() { flushed <- a.engine.Flush(t.Context()) }()
				time.Sleep(pause)
				c.run("a: " + tc.during + "nowait")
				ctx, cancel := context.WithTimeout(t.Context(), pause)
				defer cancel()
				_ = a.engine.Capture(ctx) // Another wait scans the folder, and gives up.
				resume()
				must(<-flushed)
				require(len(c.headTree()) == 2, "the wait ended before the file was committed")
			})
		})
	}
}

func TestWaitNamesFileThatChangesAtEveryRead(t *testing.T) {
	withCluster(t, func(c *cluster) {
		a := c.node("a")
		a.options.Settle.OverdueAfter = time.Hour // An overdue file is committed although it changes.
		var isWritten atomic.Bool
		edit := func() {
			if !isWritten.Load() {
				must(os.Chtimes(a.path("large"), time.Time{}, time.Now()))
			}
		}
		a.wrapFS(func(f vfs.FS) vfs.FS { return hookedFS{f, "large", edit} })
		c.run("b: stop", "a: "+createLarge("large")+"; nowait")
		unsettled := value(a.engine.Wait(t.Context())).Unsettled
		require(len(unsettled) == 1 && unsettled[0].Path == "large", "the wait skipped %v", unsettled)

		isWritten.Store(true)
		unsettled = value(a.engine.Wait(t.Context())).Unsettled
		require(len(unsettled) == 0, "the wait still skipped %v", unsettled)
		c.checkConverged()
	})
}

func TestContinuouslyWrittenFile(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("given log=0", "mark before")
		a := c.node("a")
		a.options.Settle = settle.Config{BusyTracked: 20 * time.Millisecond, OverdueAfter: 50 * time.Millisecond}
		log := value(os.OpenFile(a.path("log"), appendFlags, 0))
		defer log.Close()
		write := func() { _, _ = log.WriteString("x") } // It fails once the file is closed.
		a.wrapFS(func(f vfs.FS) vfs.FS { return hookedFS{f, "log", write} })
		write()
		c.run(`await fails "new commits" unchanged before`, "b: await fails lacks has log=0")
		must(log.Close())
		c.run("sync", "conflicts 0")
	})
}

// Only the first write to a mapped page changes the file's timestamps.
func TestMappedFile(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("requires linux", "given f=0")
		a := c.node("a")
		a.configure(func(o *folder.Options) { o.Settle.BusyTracked = 20 * time.Millisecond })
		f := value(os.OpenFile(a.path("f"), os.O_RDWR, 0))
		page := value(syscall.Mmap(int(f.Fd()), 0, 1, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED))
		unmap := sync.OnceValue(func() error { return syscall.Munmap(page) })
		defer func() { _ = unmap() }()
		must(f.Close())
		page[0] = '1'
		c.run("a: wait", "b: await has f=1")
		page[0] = '2'
		must(unmap())
		c.run("b: await has f=2", "sync", "log f 0 1 2")
	})
}

func TestDeletionLargerThanOneCommit(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	withCluster(t, func(c *cluster) {
		const files = command.MaxChanges + 100
		a, ctx := c.node("a"), t.Context() // These steps can take longer than a line may.
		c.run(fmt.Sprintf("a: stop; fill d %d; write f=1", files))
		c.sync(ctx)
		c.run("a: mv d ../d; nowait")
		a.flush(ctx)
		c.run(fmt.Sprintf("a: held %d", files))
		value(a.engine.Allow(ctx, "alice", false))
		c.sync(ctx)
		c.run("tree f=1; versions 101")
	})
}

func TestWhyFollowsFileThroughEachStep(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("requires linux", "given .lockstepignore=*.o", "a: write x.o=1; why x.o ignored; why f unknown")
		resumeReads, resumeDownloads := c.node("a").stallReads("f", time.Hour), c.node("b").stallDownloads()
		c.run("partition", "a: write ../f=; open ../f; mv ../f f; await why f open; nowait",
			"a: close "+strings.Repeat("x", 100)+"; await why f hashing; write g=1; await why g settling; nowait")
		resumeReads()
		c.run("a: await why f queued", "a: online; wait; why f in_sync; offline", "b: online; await why f missing; stop",
			"a: online", "b: start; await why f receiving")
		resumeDownloads()
		c.run("b: wait; why f in_sync")

		// A copy is assembled from the original.
		resumeReads = c.node("b").stallReads("f", time.Hour)
		c.run("a: write copy="+strings.Repeat("x", 100), "b: await why copy staging")
		resumeReads()
		c.run("b: wait; why copy in_sync; mkfifo pipe; await why pipe blocked")
	})
}

// Learners tell each other only on request that they have got further, and so may have the content.
func TestMissingContentIsAskedFor(t *testing.T) {
	withCluster(t, func(c *cluster) {
		var asked atomic.Bool
		c.run("b: stop")
		c.node("b").options.Lacking = func() { asked.Store(true) }
		c.run("b: start", "a: write f="+strings.Repeat("x", 100), "b: wait; stop")
		require(!asked.Load(), "b asked although nothing was missing")

		c.run("a: write g="+strings.Repeat("y", 100)+"; wait; offline", "b: start; await why g missing; stop")
		require(asked.Load(), "b did not ask")
		c.run("a: online", "b: start")
	})
}

func TestCaseFoldingFilesystem(t *testing.T) {
	for name, script := range map[string]string{
		"rename": `given readme=1 Docs/f=2
			{a|b}: mv readme README; mv Docs docs
			sync; tree README=1 docs/f=2`,
		"rename-edit": `given readme=1 Docs/f=2; partition
			{a|b}: mv readme README; mv Docs docs
			{b|a}: write readme=3 Docs/f=4
			sync; tree README=3 docs/f=4; conflicts 0`,
		"replace": `given {f=1|f/x=1}
			b: offline
			a: rm f
			a: write {F=2|F/y=2}
			sync; tree {F=2|F/y=2}`,
		"collision": `given {f=1|f/x=1}
			a: write {F=2|F/y=2}
			b: blocked F; tree {f=1|f/x=1}
			head tree {f=1 F=2|f/x=1 F/y=2}
			a: {mv F g|rm f}
			sync; tree {f=1 g=2|F/y=2}`,
	} {
		for _, script := range variants(script) {
			t.Run(name, func(t *testing.T) {
				withCluster(t, func(c *cluster) {
					c.run("requires linux") // The filesystem of a must not fold names.
					c.node("b").wrapFS(vfstest.Folding)
					c.run(strings.Split(script, "\n")...)
				})
			})
		}
	}
}

// The wait's first retry of F comes before the revision that makes room for it.
func TestWaitRetriesWhatItsRevisionUnblocks(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.run("requires linux")
		b := c.node("b")
		b.wrapFS(vfstest.Folding)
		c.run("given f=1", "a: write F=2", "b: blocked F")
		next := c.head().Revision + 1
		waited := make(chan error, 1)
		go func() { waited <- b.engine.WaitFor(t.Context(), next) }()
		c.run("a: rm f")
		must(<-waited)
		c.run("sync; tree F=2")
	})
}

// Moving a directory can give its descendants paths that no operation accepts.
func TestPathsThatAreTooLongCanBeRemoved(t *testing.T) {
	chain := strings.Repeat("/"+strings.Repeat("d", 250), 9)
	for _, repair := range []string{"a: rm top/1", "a: rollback before", "a: mount rm top/1"} {
		t.Run(repair, func(t *testing.T) {
			withCluster(t, func(c *cluster) {
				c.run("requires linux", "given top/kept=0", "mark before", "b: only /top")
				c.run(fmt.Sprintf("given top/1%[1]s/ top/2%[1]s/f=0 top/3%[1]s/g=0", chain))
				moveInner := fmt.Sprintf("mount mv top/3 top/2%s/3", chain)
				moveOuter := fmt.Sprintf("mount mv top/2 top/1%s/2", chain)
				if repair == "a: rm top/1" {
					// Removing top/1 from a's disk deletes only what has arrived in it. If a applied the outer move
					// first, the inner one would be blocked, and top/3 would rightly survive.
					c.run("a: "+moveInner, "a: await lacks top/3", "a: "+moveOuter)
				} else {
					c.run("a: " + moveInner + "; " + moveOuter)
				}
				c.run("a: await lacks top/2", "b: await lacks top/2")
				c.run(repair, "sync", "tree top/kept=0; conflicts 0")
			})
		})
	}
}
