package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/meta"
)

// An invite created while the clock was years ahead expires when the clock is corrected.
func TestInviteExpired(t *testing.T) {
	made := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	inv := meta.Invite{Added: made, Expires: made.Add(time.Hour)}
	for now, want := range map[time.Time]bool{
		made:                        false,
		made.Add(59 * time.Minute):  false,
		made.Add(61 * time.Minute):  true,
		made.Add(-59 * time.Minute): false, // a new leader with a slow clock
		made.Add(-61 * time.Minute): true,
		made.AddDate(-3, 0, 0):      true,
	} {
		if got := inviteExpired(inv, now); got != want {
			t.Errorf("at %s: expired = %v", now, got)
		}
	}
}

// Temporary and permanent failures have different codes.
func TestJoinErrors(t *testing.T) {
	for err, want := range map[error]control.Code{
		join.ErrUnavailable: control.CodeNoQuorum, join.ErrUndecided: control.CodeNoQuorum, join.ErrBusy: control.CodeTimeout,
		context.DeadlineExceeded: control.CodeTimeout, join.ErrUsedToken: control.CodeFailed, join.ErrUnreachable: control.CodeFailed,
	} {
		got := JoinError("/h", fmt.Errorf("wrapped: %w", err))
		if control.CodeOf(got) != want || !errors.Is(got, err) {
			t.Errorf("%v: code %q, %v", err, control.CodeOf(got), got)
		}
	}
}
