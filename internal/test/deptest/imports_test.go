package deptest

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// rule restricts the imports of the packages within prefix.
type rule struct {
	prefix string
	except []string // packages within prefix to which the rule does not apply
	forbid []string // package prefixes, of this module or of others
	allow  []string // exceptions to forbid
	// entrances lists the files to which the rule does not apply.
	entrances []string
	tests     bool // whether the rule also applies to test files
	reason    string
}

// testSupport lists the packages that exist for tests and benchmarks.
var testSupport = []string{
	"internal/test", "internal/bench", "internal/vfs/vfstest", "meta/rules/rulestest",
}

var layers = []rule{
	// The demo drives real processes with the test harness.
	{prefix: "", except: append([]string{"cli/demo"}, testSupport...), forbid: append([]string{"testing"}, testSupport...),
		reason: "product code must not depend on test support"},
	{prefix: "cli/demo", forbid: append([]string{"testing"}, testSupport...), allow: []string{"internal/test/harness"},
		reason: "the demo needs only the harness"},
	{prefix: "internal", tests: true, except: []string{"internal/test", "internal/bench"},
		forbid: []string{"meta", "chunks", "watcher", "daemon", "cli"},
		reason: "shared utilities must not depend on their users"},
	{prefix: "", except: []string{"daemon/node", "internal/sqlite/dbcheck"},
		forbid: []string{"internal/sqlite/dbcheck", "github.com/ncruces/go-sqlite3"},
		reason: "SQLite slows down every test binary that links it, so daemon/node passes the check down"},
	{prefix: "", except: []string{"daemon/node/legacy"}, forbid: []string{"daemon/node/legacy"},
		entrances: []string{"cli/up_convert.go", "daemon/node/offline.go"},
		reason:    "old formats are converted when they are opened, and no other code knows of them"},
	{prefix: "meta", tests: true, forbid: []string{"chunks", "watcher", "daemon", "cli"},
		reason: "replicated metadata is independent of file content and local state"},
	{prefix: "meta/raftnode/raftlog", forbid: []string{"meta"},
		reason: "the log does not know what its entries mean"},
	{prefix: "meta/raftnode/snapshots", forbid: []string{"meta"},
		reason: "a snapshot is only a directory of files"},
	{prefix: "meta/raftnode/raftnet", forbid: []string{"meta/raftnode", "meta/store"},
		reason: "messages are checked without the node's state"},
	{prefix: "meta/raftnode/catchup", forbid: []string{"meta"},
		allow:  []string{"meta/raftnode/raftlog", "meta/raftnode/raftnet", "meta/raftnode/snapshots"},
		reason: "catching up changes the state only through Raft"},
	{prefix: "meta/command", tests: true, forbid: []string{"meta"},
		allow:  []string{"meta/entry", "meta/history", "meta/wire"},
		reason: "commands are defined apart from the state machine that applies them"},
	{prefix: "meta/wire", tests: true, forbid: []string{"meta"}, allow: []string{"meta/history"},
		reason: "the encoding must not depend on what it encodes"},
	{prefix: "chunks", tests: true, forbid: []string{"meta", "watcher", "daemon", "cli"},
		reason: "the chunk store only maps hashes to content"},
	{prefix: "watcher", tests: true, forbid: []string{"meta", "chunks", "daemon", "cli"},
		reason: "the watcher only reports changes"},
	{prefix: "daemon", tests: true, forbid: []string{"cli"},
		reason: "commands talk to the daemon, not the other way round"},
	{prefix: "cli", forbid: []string{"meta", "chunks", "watcher", "daemon"},
		allow:  []string{"daemon/api", "daemon/client", "daemon/node"},
		reason: "commands use only the control API, its clients and daemon/node"},
	{prefix: "cli/output", tests: true, forbid: []string{"cli", "daemon", "github.com/spf13/cobra"},
		reason: "formatting knows neither the commands nor what they print"},
	{prefix: "cli/prompt", tests: true, forbid: []string{"cli", "daemon", "github.com/spf13/cobra"},
		allow:  []string{"cli/output", "daemon/api"},
		reason: "asking a question needs only the terminal and the API's error codes"},
	{prefix: "cli/service", tests: true, forbid: []string{"cli", "github.com/spf13/cobra"}, allow: []string{"cli/autostart"},
		reason: "managing the service prints nothing and asks no questions"},
	{prefix: "daemon/client", forbid: []string{"meta", "chunks", "watcher"},
		reason: "a client may run in another process than the daemon"},
	{prefix: "cli/lockstep", forbid: []string{"daemon", "internal"},
		reason: "the binary is a few lines around package cli"},
	{prefix: "daemon/history/revisions", forbid: []string{"chunks", "daemon/history", "daemon/manager", "daemon/cluster"},
		reason: "finding a revision takes only the metadata and the queue"},
	{prefix: "daemon/history/rewind", forbid: []string{"daemon/history", "daemon/manager", "daemon/network"},
		allow:  []string{"daemon/history/author", "daemon/history/revisions", "daemon/history/saves"},
		reason: "rewinding is independent of reading and of conflicts"},
	{prefix: "daemon/history/conflicts", forbid: []string{"daemon/history", "daemon/manager", "daemon/network"},
		allow:  []string{"daemon/history/author", "daemon/history/revisions"},
		reason: "conflicts are independent of reading and of rewinding"},
	{prefix: "daemon/folder/guestgate", forbid: []string{"daemon/folder/local", "daemon/folder/workspace"},
		reason: "the guest's gate only decides, and records nothing"},
	{prefix: "daemon/folder/repair/revert", forbid: []string{"daemon/folder/push"},
		reason: "reverting sends nothing"},
	{prefix: "daemon/api", forbid: []string{"meta", "chunks", "watcher"},
		reason: "the control API must not depend on its implementation"},
}

// pure lists the packages that must be deterministic and do no I/O of their own.
var pure = []rule{
	{prefix: "daemon/folder/reconcile",
		forbid: []string{"os", "net", "time", "math/rand", "crypto/rand", "sync", "log", "io", "internal/kv",
			"chunks", "watcher", "daemon", "github.com/hashicorp/raft"},
		allow:  []string{"daemon/folder/reconcile"},
		reason: "reconciliation is a pure function"},
	{prefix: "meta/retention",
		forbid: []string{"os", "net", "math/rand", "crypto/rand", "sync", "log", "io", "internal/kv", "chunks", "watcher", "daemon",
			"github.com/hashicorp/raft"},
		allow:  []string{"meta/retention"},
		reason: "retention planning is a pure function"},
	{prefix: "meta", except: []string{"meta/store", "meta/raftnode"},
		forbid: []string{"os", "net", "math/rand", "crypto/rand", "internal/vfs", "internal/failpoint", "meta/store", "meta/raftnode",
			"github.com/hashicorp/raft"},
		reason: "applying a command must give the same state on every node"},
	{prefix: "internal/id", forbid: []string{"os", "net", "time", "math/rand"},
		reason: "identity types are values"},
}

// Calls that read a clock. Types and arithmetic of package time are fine.
var clocks = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}

// clockless packages may use time values but must not read the clock.
var clockless = map[string]string{
	"meta":           "reading a clock would make replicas diverge",
	"meta/command":   "a command must encode and decode alike on every node",
	"meta/retention": "the caller supplies a trusted time",
}

func TestImports(t *testing.T) {
	t.Parallel()
	for _, r := range slices.Concat(layers, pure) {
		for _, s := range sources(t) {
			if s.test && !r.tests || !within(s.pkg, r.prefix) || withinAny(s.pkg, r.except) {
				continue
			}
			if slices.Contains(r.entrances, s.path) {
				continue
			}
			for _, imp := range s.imports {
				if withinAny(imp, r.forbid) && !withinAny(imp, r.allow) {
					t.Errorf("%s imports %s: %s", s.path, imp, r.reason)
				}
			}
		}
	}
}

// A renamed package must not silently escape its rule.
func TestRulesNameExistingPackages(t *testing.T) {
	t.Parallel()
	have := map[string]bool{"": true}
	for _, s := range sources(t) {
		for p := s.pkg; ; {
			have[p] = true
			i := strings.LastIndexByte(p, '/')
			if i < 0 {
				break
			}
			p = p[:i]
		}
	}
	for _, r := range slices.Concat(layers, pure) {
		for _, p := range slices.Concat([]string{r.prefix}, r.except, r.allow) {
			if !have[p] {
				t.Errorf("a rule names package %s, which does not exist", p)
			}
		}
	}
}

func TestClockless(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		reason := clockless[s.pkg]
		if reason == "" || s.test {
			continue
		}
		eachCall(s, "time", func(name string, at ast.Node) {
			if slices.Contains(clocks, name) {
				t.Errorf("%v: time.%s: %s", s.fset.Position(at.Pos()), name, reason)
			}
		})
	}
}

func TestOnlyMainExits(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		if s.file.Name.Name == "main" || s.test {
			continue
		}
		eachCall(s, "os", func(name string, at ast.Node) {
			if name == "Exit" {
				t.Errorf("%v: os.Exit outside a main package: deferred work would be skipped", s.fset.Position(at.Pos()))
			}
		})
		eachCall(s, "log", func(name string, at ast.Node) {
			if strings.HasPrefix(name, "Fatal") || strings.HasPrefix(name, "Panic") {
				t.Errorf("%v: log.%s outside a main package: return an error", s.fset.Position(at.Pos()), name)
			}
		})
	}
}

// eachCall calls f for each use of a name of the package imported as pkg.
func eachCall(s source, pkg string, f func(name string, at ast.Node)) {
	if !slices.Contains(s.imports, pkg) {
		return
	}
	ast.Inspect(s.file, func(n ast.Node) bool {
		if sel, ok := n.(*ast.SelectorExpr); ok {
			if x, ok := sel.X.(*ast.Ident); ok && x.Name == pkg {
				f(sel.Sel.Name, n)
			}
		}
		return true
	})
}

// On Windows, removing or renaming a file fails while an antivirus program or another goroutine reads it.
func TestRemovalsOutlastHolds(t *testing.T) {
	t.Parallel()
	// Package lockfile relies on the failure, and cli/mount does not work on Windows.
	exempt := append([]string{"internal/fileops", "internal/lockfile", "cli/mount"}, testSupport...)
	for _, s := range sources(t) {
		isForUnix := strings.HasSuffix(s.path, "_unix.go") || strings.HasSuffix(s.path, "_linux.go") || strings.HasSuffix(s.path, "_darwin.go")
		if s.test || isForUnix || withinAny(s.pkg, exempt) {
			continue
		}
		eachCall(s, "os", func(name string, at ast.Node) {
			if slices.Contains([]string{"Remove", "RemoveAll", "Rename"}, name) {
				t.Errorf("%v: os.%s: use fileops.%[2]s, which waits for those who hold the file", s.fset.Position(at.Pos()), name)
			}
		})
	}
}
