package doctor

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

func TestProblemsOfTheStatusFailTheDiagnosis(t *testing.T) {
	t.Parallel()
	for p, want := range map[*reason.Reason]int{
		reason.BackupWriterLost("nas", "usb"):                           1,
		reason.Corruption(2):                                            1,
		reason.OwnFolderUnstored("sam"):                                 1,
		reason.FolderProblem("docs", reason.KeepersGone([]string{"b"})): 1,
		reason.FolderProblem("docs", reason.NewestLost("docs", "a", 1)): 1,
		reason.FolderProblem("docs", reason.ConflictsOpen(1)):           0,
		reason.BackupProblem("nas", "usb", reason.BackupUnreachable()):  0, // checkBackups has it.
	} {
		report := api.DoctorReport{Findings: StatusFindings(api.Status{Problems: []*reason.Reason{p}})}
		if report.Problems() != want {
			t.Errorf("%v gives %+v, want %d problems", p, report.Findings, want)
		}
		for _, x := range report.Findings {
			if x.Message == "" || x.Fix == "" {
				t.Errorf("%v gives the incomplete %+v", p, x)
			}
		}
	}
}
