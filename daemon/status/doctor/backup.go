package doctor

import (
	"cmp"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
)

func checkBackups(f Facts) (out []api.Finding) {
	if name := f.Node.Superseded; name != "" {
		r := summary.Superseded(name)
		out = append(out, about(name, withFix(problem("%s", render.Message(r)), "%s", render.Hint(r))))
	}
	for _, r := range f.Backups {
		x := ok("%s, which makes it, reports no failure", r.Writer)
		switch {
		case r.Cause.Is(reason.BackupFull):
			// Use the full message and not the system's error, because the message says how old the backup is.
			x = withFix(problem("%s", render.Message(r.Cause)), "%s", render.Hint(r.Cause))
		case r.Cause != nil:
			x = withFix(problem("%s", cmp.Or(r.Cause.Detail, render.Message(r.Cause))), "%s", render.Hint(r.Cause))
			if r.Cause.Is(reason.BackupFailed) && r.Writer == f.Node.Name {
				x.Fix = "fix the cause; the upload is retried automatically"
			}
		case r.State == api.BackupUnplugged:
			x = note("%s", render.Unplugged(r.Writer, r.Saved, time.Now()))
		case r.State == api.BackupOffline:
			x = withFix(note("%s, which makes it, is offline", r.Writer), render.FixWriterOffline)
		}
		out = append(out, about(r.Name, x))
	}
	return out
}
