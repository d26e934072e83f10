package upgrade

import (
	"reflect"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/level"
)

func TestGracePeriodLastsAWeek(t *testing.T) {
	start := time.Unix(1_800_000_000, 0)
	now := start
	var c countdown
	for !c.isOver() {
		now = now.Add(checkInterval)
		c = c.advance(level.Floor, level.Latest, now)
	}
	if took := now.Sub(start); took < gracePeriod || took > gracePeriod+minStep {
		t.Errorf("it lasted %v", took)
	}
	if c.advance(level.Floor, level.Floor, now).isOver() {
		t.Error("it is over although a member has gone back")
	}
}

func TestSettingTheClockDoesNotEndTheGracePeriod(t *testing.T) {
	var c countdown
	for _, seconds := range []int64{0, 1_800_000_000, 4_000_000_000, 1_800_000_000} {
		c = c.advance(level.Floor, level.Latest, time.Unix(seconds, 0))
	}
	if c.daysLeft() != 5 {
		t.Errorf("%d days are left after two jumps forward", c.daysLeft())
	}
}

func TestDescribe(t *testing.T) {
	const old, newer = level.Floor, level.Floor + 1
	laptop := []string{"laptop"}
	for _, tt := range []struct {
		present, laptop level.Level
		want            *reason.Reason
	}{
		{old, old, reason.UpgradeAwaitsOlder(laptop)},
		{old, 0, reason.UpgradeAwaitsUnheard(laptop)},
		{old, newer, reason.UpgradeGracePeriod(7)},
		{newer, old, reason.UpgradeLeftOut(laptop)},
		{newer, 0, nil},
		{newer, newer, nil},
	} {
		members := []member{
			{name: "laptop", Program: Program{MaxLevel: tt.laptop}},
			{name: "nas", Program: Program{MaxLevel: newer}},
		}
		if got := describe(tt.present, members, countdown{}); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("at level %d with a laptop of %d: got %v, want %v", tt.present, tt.laptop, got, tt.want)
		}
	}
}
