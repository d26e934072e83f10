package mount

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

func TestRecursiveDeletionRaisesAnAlertAndIsUndoneAtOnce(t *testing.T) {
	m := newMounted(t)
	// If an older file remained, the new ones would count as temporary files.
	m.must(os.Remove(m.at(".lockstepignore")))
	m.must(os.MkdirAll(m.at("d/e"), 0o755))
	want := make(map[string]string)
	for i := range 24 {
		name := fmt.Sprint([]string{"d/", "d/e/"}[i%2], i)
		want[name] = name
		m.write(name, name)
	}
	m.wantSynced(want)
	m.must(os.RemoveAll(m.at("d")))
	m.wantSynced(nil)
	m.until("there is an alert", func() bool {
		status, err := api.OpStatus.Call(t.Context(), m.daemon, api.StatusRequest{})
		m.must(err)
		return len(status.Alerts) == 1 && status.Alerts[0].Cause.Code == reason.MountDeletedFiles.Code()
	})
	request := api.UndoRequest{Target: api.Target{Folder: "docs"}}
	_, err := api.OpUndo.Call(t.Context(), m.daemon, request, func(api.RollbackChange) error { return nil })
	m.must(err)
	m.wantSynced(want)
	m.until("the alert has ended", func() bool {
		status, err := api.OpStatus.Call(t.Context(), m.daemon, api.StatusRequest{})
		m.must(err)
		return len(status.Alerts) == 1 && status.Alerts[0].Activity
	})
}

func TestSaveIsOneChange(t *testing.T) {
	m := newMounted(t)
	// The folder ignores *.tmp, so those steps stay in the mount.
	for _, script := range []string{
		"sed -i s/old/new/ f",
		"echo new >f.tmp; rm f; mv f.tmp f",
		"echo new >draft; rm f; mv draft f",
		"echo new >A1; mv f B2.tmp; mv A1 f; rm B2.tmp",
		"echo a >.f.swp; : >4913; rm 4913; mv f f~; echo new >f; chmod 600 f; rm f~; echo b >.f.swp; rm .f.swp",
		"ln -s me .#f; mv f f~; echo new >f; rm .#f",
	} {
		m.write("f", "old\n")
		m.must(os.Chmod(m.at("f"), 0o600))
		m.wait()
		before := m.countLog()
		program := exec.CommandContext(t.Context(), "sh", "-ec", `cd "$0"; `+script, m.point)
		m.must(program.Run())
		m.wait()
		if got := m.countLog() - before; got != 1 {
			t.Errorf("%s: the log has %d more entries", script, got)
		}
		request := api.UndoRequest{Target: api.Target{Folder: "docs"}}
		_, err := api.OpUndo.Call(t.Context(), m.daemon, request, func(api.RollbackChange) error { return nil })
		m.must(err)
		m.wantSynced(map[string]string{"f": "old\n"})
		m.until("the mount shows the undo", func() bool {
			content, err := os.ReadFile(m.at("f"))
			return err == nil && string(content) == "old\n"
		})
	}
}

func (m *mounted) countLog() int {
	m.t.Helper()
	count := 0
	request := api.LogRequest{Target: api.Target{Folder: "docs"}}
	_, err := api.OpLog.Call(m.t.Context(), m.daemon, request, func(api.LogEntry) error {
		count++
		return nil
	})
	m.must(err)
	return count
}
