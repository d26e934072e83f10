//go:build unix

package scenario

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// item is a file, directory or symlink, on a disk or in history.
type item struct {
	value string // "=TEXT", "->TARGET", "/", or "?" if it is special or unreadable
	mode  fs.FileMode
	mtime int64 // files only
}

type tree map[string]item

func (c *cluster) digest(data []byte) id.Digest {
	sum := id.Digest(blake3.Sum256(data))
	if len(data) < 200 {
		c.texts[sum] = string(data)
	}
	return sum
}

func (c *cluster) text(sum id.Digest) string {
	if text, ok := c.texts[sum]; ok {
		return text
	}
	return fmt.Sprintf("<%x>", sum[:8])
}

func (c *cluster) itemOf(e entry.Entry) item {
	switch e.Kind {
	case entry.File:
		return item{"=" + c.text(e.Hash), fs.FileMode(e.Mode).Perm(), e.ModTime.UnixNano()}
	case entry.Dir:
		return item{value: "/", mode: fs.FileMode(e.Mode).Perm()}
	case entry.Symlink:
		return item{value: "->" + e.Target}
	default:
		return item{value: " deleted"}
	}
}

func (c *cluster) headTree() tree {
	v := c.leader.View()
	defer v.Close()
	t := tree{}
	must(v.In(folderID).Tree("", value(v.In(folderID).Head()).Revision, func(x meta.Version) error {
		t[string(x.Path)] = c.itemOf(x.Entry)
		return nil
	}))
	return t
}

func (c *cluster) readTree(root string) tree {
	t := tree{}
	must(filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		name := strings.TrimPrefix(p, root+"/")
		switch {
		case name == id.ReservedName:
			return fs.SkipDir
		case p == root:
			return err
		case err != nil || try(func() { t[name] = c.readItem(p, value(d.Info())) }) != nil:
			t[name] = item{value: "?"}
		}
		return nil
	}))
	return t
}

func (c *cluster) readItem(p string, info fs.FileInfo) item {
	switch info.Mode().Type() {
	case 0:
		return item{"=" + c.text(c.digest(value(os.ReadFile(p)))), info.Mode().Perm(), info.ModTime().UnixNano()}
	case fs.ModeDir:
		return item{value: "/", mode: info.Mode().Perm()}
	case fs.ModeSymlink:
		return item{value: "->" + value(os.Readlink(p))}
	default:
		return item{value: "?"}
	}
}

// specs returns the entries in the notation of scripts.
func (t tree) specs() (specs []string) {
	for p, it := range t {
		specs = append(specs, longMarker.ReplaceAllString(p, "@$1")+it.value)
	}
	slices.Sort(specs)
	return specs
}

func (t tree) check(where, name string, args []string) {
	switch name {
	case "tree":
		want := slices.Clone(args)
		for _, spec := range args {
			for p, _, _ := parseEntry(spec); path.Dir(p) != "."; p = path.Dir(p) {
				want = append(want, path.Dir(p)+"/")
			}
		}
		slices.Sort(want)
		equal(where, t.specs(), slices.Compact(want))
	case "has":
		for _, spec := range args {
			require(slices.Contains(t.specs(), spec), "%s lacks %q", where, spec)
		}
	case "lacks":
		for _, p := range args {
			require(t[p] == item{}, "%s has %q", where, p)
		}
	case "keeps":
		for _, text := range args {
			matches := func(it item) bool { return it.value == "="+text || it.value == "->"+text }
			require(slices.ContainsFunc(slices.Collect(maps.Values(t)), matches), "%s has lost %q", where, text)
		}
	case "perm":
		equal(where, []string{fmt.Sprintf("%03o", t[args[1]].mode)}, args[:1])
	case "mtime":
		equal(where, []string{time.Unix(0, t[args[1]].mtime).UTC().Format(time.DateOnly)}, args[:1])
	default:
		require(false, "unknown command %q", name)
	}
}

func equal(what string, got, want []string) {
	require(slices.Equal(got, want), "%s: got %q, want %q", what, got, want)
}

func equalValue(what string, got any, want []string) { equal(what, []string{fmt.Sprint(got)}, want) }

func (c *cluster) checkConverged() {
	for _, n := range c.running() {
		if n.options.Mode == folder.ModeSend || n.guest != nil {
			continue
		}
		localRules, _ := os.ReadFile(n.path(ignore.LocalFile)) // Most nodes have none.
		selection := n.options.Only.Ignoring(ignore.Parse(localRules))
		included := func(p string, it item) bool { return selection.Includes(id.Path(p), it.value == "/") }
		disk, head := c.readTree(n.options.Root), c.headTree()
		for p, it := range head {
			require(disk[p] == it || !included(p, it), "%q is %v on %s, but %v in the head", p, disk[p], n.name, it)
		}
		for p, it := range disk {
			untracked := slices.ContainsFunc(c.untracked, func(dir string) bool { return strings.HasPrefix(p+"/", dir+"/") })
			require(head[p] == it || untracked || !included(p, it), "%q is on %s, but not in the head", p, n.name)
		}
	}
}

func (c *cluster) openConflicts() (open []meta.Conflict) {
	v := c.leader.View()
	defer v.Close()
	must(v.In(folderID).Conflicts(func(x meta.Conflict) error {
		if x.State == meta.ConflictOpen {
			open = append(open, x)
		}
		return nil
	}))
	return open
}

func (c *cluster) check(ctx context.Context, name string, args []string) {
	v := c.leader.View()
	defer v.Close()
	switch name {
	case "head":
		c.headTree().check("the head", args[0], args[1:])
	case "conflicts":
		equalValue("open conflicts", len(c.openConflicts()), args)
	case "versions":
		equalValue("versions in the last commit", c.head().Changes, args)
	case "unchanged":
		require(c.head().Revision == c.marked(args[0]).Revision, "there are new commits")
	case "kept":
		c.checkOnlySetAside(v, args[0])
		c.checkSetAside(v, args[1:])
	case "set-aside":
		c.checkSetAside(v, args)
	case "log":
		equal("log", slices.Compact(c.fileLog(v, id.Path(args[0]), c.head().Revision)), args[1:])
	case "authors":
		equal("authors", c.authors(v, args[0]), args[1:])
	case "stored":
		known := map[id.Digest]bool{}
		must(v.AllContents(func(_ id.Folder, x meta.Version) error {
			known[x.Entry.Hash], known[x.Lost.Hash] = true, true
			return nil
		}))
		for _, text := range args {
			sum := c.digest([]byte(text))
			require(known[sum], "%q is not in history", text)
			require(slices.ContainsFunc(c.running(), func(n *node) bool {
				_, err := n.options.Chunks.Get(ctx, sum, chunks.Chunk, nil)
				return err == nil
			}), "no running node can read %q", text)
		}
	default:
		require(len(c.running()) > 0, "no node is running")
		for _, n := range c.running() {
			n.check(ctx, name, args)
		}
	}
}

// fileLog returns a file's contents, oldest first. It follows renames, as "lockstep log" does.
func (c *cluster) fileLog(v *meta.View, p id.Path, newest id.Revision) (texts []string) {
	var versions []meta.Version
	must(v.In(folderID).HistoryUpTo(p, newest, func(x meta.Version) error {
		versions = append(versions, x)
		return nil
	}))
	for _, x := range slices.Backward(versions) {
		if x.From != "" {
			texts = c.fileLog(v, x.From, x.Revision-1)
		}
		if x.Entry.Kind == entry.File {
			texts = append(texts, c.text(x.Entry.Hash))
		}
	}
	return texts
}

func (n *node) check(ctx context.Context, name string, args []string) {
	if n.tentativeCommand(name, args) || n.guestCommand(name, args) {
		return
	}
	switch name {
	case "wait":
		value(n.engine.Wait(ctx))
	case "attempted":
		must(n.engine.WaitAttempted(ctx))
	case "blocked":
		_, err := n.engine.Wait(ctx)
		blocked, ok := errors.AsType[*folder.BlockedError](err)
		require(ok, "nothing is blocked; the wait returned %v", err)
		for _, p := range args {
			matches := func(b folder.Blocked) bool { return string(b.Path) == p }
			require(slices.ContainsFunc(blocked.Paths, matches), "%q is not blocked: %v", p, err)
		}
	case "held":
		_, err := n.engine.Wait(ctx)
		require(errors.As(err, new(*folder.HeldError)), "nothing is held; the wait returned %v", err)
		equalValue("held deletions", n.engine.Inspect().HeldDeletes(), args)
	case "repository":
		n.checkRepository(ctx, args[0], args[1:])
	case "saved":
		equalValue("repositories with saved refs", value(gitrepo.WithSavedRefs(n.options.Local, folderID)), []string{fmt.Sprint(args)})
	case "halted":
		n.resumeIfRootReturned()
		require(n.engine.Halted(), "%s has not halted", n.name)
	case "why":
		x, _, _, err := n.engine.Inspect().Why(id.Path(args[0]))
		must(err)
		equalValue("step", x.Step, args[1:2])
		if len(args) > 2 {
			require(x.Reason != nil, "there is no reason")
			equalValue("reason", x.Reason.Code, args[2:])
		}
	case "ignored":
		var got []string
		must(n.engine.Inspect().Ignored(ctx, func(p folder.IgnoredPath) error {
			got = append(got, string(p.Path))
			return nil
		}))
		slices.Sort(got)
		equal("ignored paths", got, args)
	case "reverted":
		n.cluster.readTree(n.path(vfs.RevertedDir)).check(vfs.RevertedDir, "keeps", args)
	default:
		n.cluster.readTree(n.options.Root).check(n.name, name, args)
	}
}

// dump describes the whole cluster after a failure.
func (c *cluster) dump() string {
	var b strings.Builder
	section := func(fn func()) {
		if err := try(fn); err != nil {
			fmt.Fprintln(&b, "  error:", err)
		}
	}
	for _, n := range c.nodes {
		section(func() { fmt.Fprintf(&b, "%s (%s): %q\n", n.name, n.link, c.readTree(n.options.Root).specs()) })
		section(func() { n.dumpStatus(&b) })
	}
	section(func() { fmt.Fprintf(&b, "head: %q\n", c.headTree().specs()) })
	section(func() { c.dumpHistory(&b) })
	return b.String()
}

func (n *node) dumpStatus(b *strings.Builder) {
	if n.engine == nil {
		b.WriteString("  stopped\n")
		return
	}
	info := value(n.engine.Inspect().Info())
	fmt.Fprintf(b, "  %s, head r%d, disk r%d, %d local changes, %d pending, %d held, error %v\n", info.Phase,
		info.Head.Revision, info.OnDisk, info.LocalChanges, info.PendingFiles,
		n.engine.Inspect().HeldDeletes(), info.Err)
	for label, paths := range map[string][]folder.Blocked{"blocked": info.Blocked, "waiting": info.Waiting, "local": info.Kept} {
		for _, p := range paths {
			fmt.Fprintf(b, "  %s %q: %s\n", label, p.Path, render.Text(p.Reason))
		}
	}
}

func (c *cluster) dumpHistory(b *strings.Builder) {
	v := c.leader.View()
	defer v.Close()
	const maxCommits = 50
	folder := v.In(folderID)
	for r := range min(value(folder.Head()).Revision, maxCommits) {
		commit, _, err := folder.Commit(r + 1)
		must(err)
		fmt.Fprintf(b, "r%d by %s:", r+1, c.nameOf(commit.Node))
		must(folder.Changes(r+1, func(x meta.Version) error {
			fmt.Fprintf(b, " %q", string(x.Path)+c.itemOf(x.Entry).value)
			if x.From != "" {
				fmt.Fprintf(b, " (from %s)", x.From)
			}
			return nil
		}))
		b.WriteByte('\n')
	}
	must(folder.Conflicts(func(x meta.Conflict) error {
		fmt.Fprintf(b, "conflict %d: %v, %v, %q, copy %q\n", x.Number, x.Kind, x.State, x.Path, x.CopyPath)
		return nil
	}))
}
