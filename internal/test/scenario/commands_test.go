//go:build unix

package scenario

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/repair/integrity"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/lockfile"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// command runs a command that names no node.
func (c *cluster) command(ctx context.Context, name string, args []string) {
	switch name {
	case "given":
		c.node("a").fileCommand("write", args)
		c.sync(ctx)
	case "partition":
		for _, n := range c.nodes {
			n.setLink(offline)
		}
	case "sync":
		for _, first := range args {
			c.node(first).setLink(online)
			c.node(first).flush(ctx)
		}
		c.sync(ctx)
	case "exchange":
		c.exchange(ctx, c.node(args[0]), c.node(args[1]))
	case "option":
		c.administer(command.FolderCmd{
			Op: command.FolderSet, ID: folderID, Options: map[string]string{args[0]: args[1]},
		})
	case "prune":
		c.prune()
	case "mark":
		c.marks[args[0]] = c.head()
	case "untracked":
		c.untracked = args
	default:
		c.check(ctx, name, args)
	}
}

// prune drops all revisions but the head.
func (c *cluster) prune() {
	cmd := command.PruneCmd{Folder: folderID, Drop: []command.RevisionRange{{First: 1, Last: c.head().Revision}}}
	accepted(value(c.node("a").engine.Submit(c.t.Context(), cmd)))
}

// command runs a command that controls the node.
func (n *node) command(ctx context.Context, name string, args []string) {
	arg := strings.Join(args, " ")
	switch name {
	case "online", "offline", "lagging", "unheard", "leaderless":
		n.setLink(link(name))
		n.dirty = true
	case "nowait":
		n.dirty = false
	case "stop":
		n.stop()
	case "start":
		n.start()
	case "restart":
		n.stop()
		n.start()
	case "join":
		n.start(func(*local.Folder) { n.adopt(ctx, arg) })
	case "start-at":
		n.options.Root = n.path(arg)
		n.start(func(m *local.Folder) { m.Moved = true })
	case "pause", "resume":
		_, onDisk, err := n.engine.Inspect().Progress()
		must(err)
		n.stop()
		n.options.Paused, n.options.OnDisk = name == "pause", onDisk
		n.start()
	case "mode":
		n.stop()
		n.options.Mode = folder.Mode(arg)
		n.start()
	case "only":
		n.setOnly(ctx, arg)
	case "sh":
		n.shell(ctx, args[0], args[1])
		n.dirty = true
	case "begin":
		n.file = value(lockfile.Create(n.cluster.dir, "transaction", &exec.Cmd{}))
		must(n.engine.Transactions().Begin(ctx, n.file.Name(), id.Path(arg)))
	case "end":
		defer n.file.Close()
		must(value(n.engine.Transactions().Commit(ctx, n.file.Name(), "test", time.Minute)).Failure)
	case "mount":
		n.drive.command(ctx, args[0], args[1:])
		n.dirty = true
	case "corrupt":
		n.corrupt(args[0], args[1])
	case "verify", "repair":
		n.verify(ctx, name == "repair", arg)
	case "allow":
		value(n.engine.Allow(ctx, "alice", false))
	case "send":
		value(n.engine.Unignored(ctx, id.Path(arg), folder.Send, ""))
		n.dirty = true
	case "keep-private":
		value(n.engine.Unignored(ctx, id.Path(arg), folder.KeepPrivate, ""))
	case "revert":
		value(n.engine.Revert(ctx, false))
	case "catch-up", "publish":
		require(n.engine.RestoreGuard().AwaitsChoice(), "%s does not wait for a choice", n.name)
		choose := n.engine.RestoreGuard().CatchUp
		if name == "publish" {
			choose = n.engine.RestoreGuard().Publish
		}
		value(choose(ctx))
		_ = try(n.stop) // It returns why the folder halted.
		n.start()
	case "forget":
		_, _, err := n.engine.Forgetter().Forget(ctx, id.Path(arg), false)
		must(err)
	case "rollback":
		to, scope := n.cluster.marked(args[0]), id.Path(strings.Join(args[1:], ""))
		cmd := command.RollbackCmd{
			Folder: folderID, Path: scope, Target: to.Revision, TargetHash: to.Hash.Prefix(), Reopen: true,
		}
		accepted(value(n.engine.Submit(ctx, cmd)))
	case "resolve":
		open := n.cluster.openConflicts()
		require(len(open) > 0, "no conflict is open")
		keep := map[string]command.Keep{
			"current": command.KeepWinner, "other": command.KeepLoser, "both": command.KeepBoth,
		}[arg]
		cmd := command.ResolveCmd{Folder: folderID, Conflict: open[0].Number, Keep: keep, Seen: n.cluster.head().Base()}
		accepted(value(n.engine.Submit(ctx, cmd)))
	default:
		n.check(ctx, name, args)
	}
}

// corrupt overwrites a file and gives its row the new stat, so that there is no sign of a write.
func (n *node) corrupt(path, text string) {
	n.stop()
	n.start(func(*local.Folder) {
		old := n.options.Local.Tree(folderID).Lookup(id.Path(path))
		n.write(path + "=" + text)
		must(os.Chtimes(n.path(path), time.Time{}, old.Stat.MTime.Time()))
		root, row, b := value(vfs.OpenReal(n.options.Root)), old, n.options.Local.NewBatch()
		row.Stat = value(root.Lstat(id.Path(path)))
		b.Update(folderID, reconcile.Update{Old: old, New: row})
		must(errors.Join(b.Commit(true), root.Close()))
	})
}

func (n *node) verify(ctx context.Context, repair bool, want string) {
	var found []string
	must(n.engine.Verify(ctx, integrity.VerifyOptions{
		Repair:   repair,
		Pace:     func(context.Context, int64) error { return nil },
		Progress: func(integrity.Progress) error { return nil },
		Found: func(f integrity.Finding) error {
			if found = append(found, string(f.Path)); repair && f.RepairErr == nil {
				value(os.Lstat(n.path(string(f.MovedTo))))
			}
			return f.RepairErr
		},
	}))
	require(strings.Join(found, " ") == want, "the corrupt files are %q", found)
}

func (c *cluster) marked(name string) meta.Commit {
	commit, ok := c.marks[name]
	require(ok, "unknown mark %q", name)
	return commit
}

func (n *node) setOnly(ctx context.Context, patterns string) {
	old := n.only
	if n.only = patterns; n.engine == nil {
		return
	}
	if patterns != "" {
		must(n.engine.Capture(ctx))
	}
	n.stop()
	n.start(func(m *local.Folder) {
		if old != "" {
			m.PreviousOnly = append(m.PreviousOnly, old)
		}
	})
	must(n.engine.Compared(ctx))
}

// fileCommand changes the node's disk. It returns false if name is not a file operation.
func (n *node) fileCommand(name string, args []string) bool {
	switch name {
	case "write":
		for _, spec := range args {
			n.write(spec)
		}
	case "fill":
		for i := range value(strconv.Atoi(args[1])) {
			n.write(fmt.Sprintf("%s/%d=%[1]s%[2]d", args[0], i))
		}
	case "random":
		data := make([]byte, value(strconv.Atoi(args[1])))
		value(rand.NewChaCha8([32]byte{}).Read(data))
		withoutForks(func() { must(os.WriteFile(n.path(args[0]), data, 0o644)) })
	case "append":
		withoutForks(func() { writeAndClose(value(os.OpenFile(n.path(args[0]), appendFlags, 0)), args[1]) })
	case "open":
		n.file = value(os.OpenFile(n.path(args[0]), appendFlags, 0))
	case "close":
		writeAndClose(n.file, strings.Join(args, ""))
	case "trickle":
		n.trickle(n.path(args[0]), args[1])
	case "truncate":
		must(os.Truncate(n.path(args[0]), value(strconv.ParseInt(args[1], 10, 64))))
	case "rm":
		for _, p := range args {
			value(os.Lstat(n.path(p)))
			must(os.RemoveAll(n.path(p)))
		}
	case "mv":
		must(os.Rename(n.path(args[0]), n.path(args[1])))
	case "cp":
		must(os.CopyFS(n.path(args[1]), os.DirFS(n.path(args[0]))))
	case "clone":
		must(os.MkdirAll(n.path(args[1]), 0o755))
		out, err := exec.Command("cp", "-Rp", n.path(args[0])+"/.", n.path(args[1])).CombinedOutput()
		require(err == nil, "cp: %v: %s", err, out)
	case "ln":
		must(os.Link(n.path(args[0]), n.path(args[1])))
	case "mkfifo":
		must(syscall.Mkfifo(n.path(args[0]), 0o644))
	case "chmod":
		must(os.Chmod(n.path(args[1]), os.FileMode(value(strconv.ParseUint(args[0], 8, 9)))))
	case "touch":
		must(os.Chtimes(n.path(args[1]), time.Time{}, value(time.Parse(time.DateOnly, args[0]))))
	default:
		return false
	}
	n.dirty = true
	return true
}

const appendFlags = os.O_WRONLY | os.O_APPEND

// withoutForks keeps other tests from starting programs during write. Until its exec, such a child
// would keep the file open for writing, and waits skip open files.
func withoutForks(write func()) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	write()
}

func writeAndClose(f *os.File, text string) {
	_, err := f.WriteString(text)
	must(errors.Join(err, f.Close()))
}

// trickle appends one character at a time in the background, like a shell loop whose working
// directory is the file's parent.
func (n *node) trickle(path, text string) {
	dir := value(os.OpenRoot(filepath.Dir(path)))
	n.cluster.writers.Go(func() error {
		defer dir.Close()
		return try(func() {
			for _, r := range text {
				writeAndClose(value(dir.OpenFile(filepath.Base(path), appendFlags|os.O_CREATE, 0o644)), string(r))
				time.Sleep(10 * time.Millisecond)
			}
		})
	})
}

// write creates "FILE=TEXT", "LINK->TARGET" or "DIR/", with its parents.
func (n *node) write(spec string) {
	name, kind, text := parseEntry(spec)
	p := n.path(name)
	must(os.MkdirAll(filepath.Dir(p), 0o755))
	switch kind {
	case "=":
		n.cluster.digest([]byte(text))
		withoutForks(func() { must(os.WriteFile(p, []byte(text), 0o644)) })
	case "->":
		// An existing link is replaced atomically.
		must(os.Symlink(text, n.path("../link")))
		must(os.Rename(n.path("../link"), p))
	default:
		must(os.Mkdir(p, 0o755))
	}
}

func parseEntry(spec string) (path, kind, text string) {
	for _, kind := range []string{"=", "->"} {
		if path, text, ok := strings.Cut(spec, kind); ok {
			return path, kind, text
		}
	}
	path, ok := strings.CutSuffix(spec, "/")
	require(ok, "%q is not FILE=TEXT, LINK->TARGET or DIR/", spec)
	return path, "/", ""
}

// Scripts abbreviate " (conflict b r12)" as "@b".
var (
	longMarker  = regexp.MustCompile(` \(conflict (.) r\d+\)`)
	shortMarker = regexp.MustCompile(`@([a-z])\b`)
)

func (n *node) path(p string) string {
	if !shortMarker.MatchString(p) {
		return filepath.Join(n.options.Root, p)
	}
	matches := value(filepath.Glob(n.path(shortMarker.ReplaceAllString(p, " (conflict $1 r*)"))))
	require(len(matches) == 1, "%s matches %q", p, matches)
	return matches[0]
}
