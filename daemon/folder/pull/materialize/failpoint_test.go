package materialize

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// sources returns the package's non-test source files, keyed by name.
func sources(t testing.TB) map[string]string {
	t.Helper()
	names, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, n := range names {
		if strings.HasSuffix(n.Name(), ".go") && !strings.HasSuffix(n.Name(), "_test.go") {
			b, err := os.ReadFile(n.Name())
			if err != nil {
				t.Fatal(err)
			}
			out[n.Name()] = string(b)
		}
	}
	return out
}

// windows returns the names of the package's failpoints.
func windows(t testing.TB) []string {
	t.Helper()
	all := map[string]bool{}
	for _, text := range sources(t) {
		for _, m := range regexp.MustCompile(`"(materialize/[a-z-]+)"`).FindAllStringSubmatch(text, -1) {
			all[m[1]] = true
		}
	}
	return slices.Sorted(maps.Keys(all))
}

// failpointExempt lists, by reason, the functions that may modify the disk without a failpoint.
var failpointExempt = map[string][]string{
	"only modifies .lockstep": {
		"openStage", "open", "finishDir", "finishFile", "removeAll", "writeIntents", "moveToLeftovers", "indexLeftoverDir", "reuseLeftover",
		"dropLeftovers", "stageMetadata",
		"dropBig", "assemble", "modifyStagedDir", "retireLogs", "forgetSwept", "openDisplaced",
		"moveStagingToKept", "removeUnusedStaged", "drainStaged", "reclaimStaged", "Recover", "loadDisplaced",
		"preserveUserEntry", "preserveRolledBack", "stageAll", "recoverBatch", "finishRename", "dropSecondNames",
	},
	"its callers have a failpoint":      {"rename"},
	"calls a function with a failpoint": {"putBack", "recoverInstall", "restoreVacated"},
	"only creates an unused name":       {"MoveToRecoveredName"},
}

// The race matrix can only test a disk change that is preceded by a failpoint.
func TestEveryDiskChangeHasFailpoint(t *testing.T) {
	t.Parallel()
	vfstest.RequireFailpoints(t, []string{"rename", "removeAll"}, failpointExempt)
}

// rollbackTriggers are the windows in which replacing the file causes a rollback, which reaches
// further windows.
var rollbackTriggers = []string{"materialize/before-exchange", "materialize/before-remove", "materialize/before-aside"}

// The matrix must run a user action at every failpoint of the package.
func TestMatrixCoversEveryFailpoint(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	m := newMatrix(t, 1)
	all := slices.Concat(changes(m.store), readOnlyChanges(m.store))
	try := func(visited []visit, run func(e event) []visit) {
		for _, w := range visited {
			if m.hit[w.window] == 0 {
				run(event{w.window, w.nth, "write", "d/p"})
			}
		}
	}
	for _, c := range all {
		for _, system := range slices.Sorted(maps.Keys(systems)) {
			base := m.run(race{system: system, change: c})
			try(base, func(e event) []visit { return m.run(race{system: system, change: c, events: []event{e}}) })
			for _, w := range base {
				if !slices.Contains(rollbackTriggers, w.window) || c.old["d/p"].Kind != entry.File {
					continue
				}
				first := event{w.window, w.nth, "replace", "d/p"}
				next := m.run(race{system: system, change: c, events: []event{first}})
				try(next, func(e event) []visit { return m.run(race{system: system, change: c, events: []event{first, e}}) })
			}
		}
		for system := range memSystems {
			r := race{system: system, change: c}
			if c.name == "big file" {
				continue
			}
			for _, k := range m.killImages(r) {
				try(m.runRecovery(r, k), func(e event) []visit { return m.runRecovery(race{system: system, change: c, events: []event{e}}, k) })
			}
		}
	}
	for _, name := range m.windows {
		if m.hit[name] == 0 {
			t.Errorf("no matrix case reaches %s; add a change that does", name)
		}
	}
	t.Logf("%d races", m.races)
}
