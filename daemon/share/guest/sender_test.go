package guest

import (
	"errors"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestNoSaveFollowsARefusedOne(t *testing.T) {
	t.Parallel()
	outcomes := map[id.Sequence]meta.Outcome{
		5: {Kind: meta.Refused, Reason: meta.ReasonOwnerRefused},
		6: {Kind: meta.Refused, Reason: "an empty command"},
	}
	outcomeOf := func(s id.Sequence) (meta.Outcome, bool, error) { return outcomes[s], true, nil }
	save := func(acked id.Sequence) command.CommitCmd {
		return command.CommitCmd{
			Acked: acked, Changes: []entry.Change{{ID: entry.ID{1}, New: entry.Entry{Kind: entry.File}}},
		}
	}
	for _, c := range []struct {
		name     string
		sequence id.Sequence
		cmd      command.CommitCmd
		want     error
	}{
		{"the first save", 1, save(0), nil},
		{"behind an accepted save", 5, save(3), nil},
		{"behind the refused save", 6, save(4), errAfterRefusal},
		{"behind an empty command that follows it", 7, save(4), errAfterRefusal},
		{"an empty command", 6, command.CommitCmd{}, nil},
		{"queued after the withdrawal", 6, save(5), nil},
		{"queued behind an empty command after the withdrawal", 7, save(5), nil},
	} {
		if err := checkAccepted(c.sequence, c.cmd, outcomeOf); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}
