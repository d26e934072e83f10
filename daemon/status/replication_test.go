package status

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestDescribeReplication(t *testing.T) {
	a, b, offline := id.Node{'a'}, id.Node{'b'}, id.Node{'x'}
	paused, full := id.Node{'p'}, id.Node{'f'}
	obstacles := map[id.Node]reason.Code{offline: reason.KeepersOffline.Code(), paused: reason.KeepersPaused.Code(), full: reason.KeepersFull.Code()}
	const short = "recent history is stored in only 1 place, but should be in 2; "
	for _, c := range []struct {
		name   string
		second command.Keeper
		want   string
	}{
		{"complete", command.Keeper{ID: b, Writer: b, Active: true, Watermark: 5}, `history is stored on "a" and "b"`},
		{
			"offline copies count", command.Keeper{ID: offline, Writer: offline, Active: true, Watermark: 5},
			`history is stored on "a" and "x"`,
		},
		{
			"bucket", command.Keeper{ID: b, Writer: a, Name: "s3", Active: true, Watermark: 3},
			short + `copying it to "s3"`,
		},
		{
			"offline writer", command.Keeper{ID: b, Writer: offline, Name: "s3", Active: true, Watermark: 3},
			short + `copying resumes when "x" is online`,
		},
		{
			"full", command.Keeper{ID: b, Writer: b, Active: true, Watermark: 3, NoRoom: true},
			short + `"b" has no room for history`,
		},
		{
			"full bucket", command.Keeper{ID: b, Writer: full, Name: "s3", Active: true, Watermark: 3},
			short + `"s3" has no room for history`,
		},
		{
			"bucket that has been full for days", command.Keeper{ID: b, Writer: full, Name: "s3", Active: true, Watermark: 3, Gone: true},
			`history is stored in only 1 place, but should be in 2; "s3" has no room for history`,
		},
		{
			"missing versions",
			command.Keeper{ID: b, Writer: b, Active: true, Watermark: 5, Missing: []command.Span{command.SpanOf(3, 4)}},
			short + `"b" could not obtain some versions`,
		},
		{
			"paused", command.Keeper{ID: paused, Writer: paused, Active: true, Watermark: 3},
			short + `history is not copied while the folder is paused on "p"`,
		},
		{
			"gone", command.Keeper{ID: offline, Writer: offline, Active: true, Watermark: 5, Gone: true},
			`history is stored in only 1 place, but should be in 2; "x" has been unavailable for three days, so its copy of history does not count`,
		},
		{
			"thin", command.Keeper{ID: b, Writer: b},
			"history is stored in only 1 place, but should be in 2; too few machines can store it",
		},
	} {
		r := meta.Replication{
			Copies: 2, Head: 5, Keepers: []command.Keeper{c.second, {ID: a, Writer: a, Active: true, Watermark: 5}},
		}
		state := describeReplication("docs", r, func(n id.Node) string { return string(n[:1]) }, func(k command.Keeper) reason.Code { return obstacles[k.Writer] })
		got := render.Message(state.Reasons[0])
		for _, cause := range state.Reasons[1:] {
			got += "; " + render.Message(cause)
		}
		if got != c.want || state.UnderReplicated != (state.DurableRevision < 5) {
			t.Errorf("%s: got %q (%+v), want %q", c.name, got, state, c.want)
		}
	}
}

func TestAdviceWithoutAnyKeeper(t *testing.T) {
	thin := id.Node{'a'}
	r := meta.Replication{Copies: 1, Head: 5, Keepers: []command.Keeper{{ID: thin, Writer: thin}}}
	state := describeReplication("docs", r, id.Node.Short, func(command.Keeper) reason.Code { return "" })
	got := render.ForTerminal(state.Reasons...)
	if strings.Contains(got, "copies=") || !strings.Contains(got, "history=full") {
		t.Errorf("got %q, want the advice to store history", got)
	}
}

func TestPausedSourceIsNoDamage(t *testing.T) {
	source, receiver := id.Node{'a'}, id.Node{'b'}
	r := meta.Replication{Copies: 2, Head: 5, Keepers: []command.Keeper{
		{ID: receiver, Writer: receiver, Active: true, Watermark: 5, Missing: []command.Span{command.SpanOf(3, 4)}},
		{ID: source, Writer: source, Active: true, Watermark: 5},
	}}
	obstacles := map[id.Node]reason.Code{source: reason.KeepersPaused.Code()}
	state := describeReplication("docs", r, id.Node.Short, func(k command.Keeper) reason.Code { return obstacles[k.ID] })
	if got := render.Text(state.Reasons...); strings.Contains(got, "verify") || !strings.Contains(got, "paused on") {
		t.Errorf("got %q, want the pause as the cause", got)
	}
}

// If the leader releases a keeper just as it is set to history=full, it soon assigns that keeper again. A wait that
// starts in between must not fail for lack of planned copies.
func TestPlannedCopies(t *testing.T) {
	for _, c := range []struct {
		name   string
		second command.Keeper
		want   int
	}{
		{"active", command.Keeper{Active: true}, 2},
		{"not chosen", command.Keeper{}, 1},
		{"about to be assigned", command.Keeper{Offer: command.OfferFull}, 2},
		{"without room", command.Keeper{Offer: command.OfferFull, NoRoom: true}, 1},
		{"leaving", command.Keeper{Offer: command.OfferFull, Leaving: true}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			first := command.Keeper{Offer: command.OfferFull, Active: true}
			r := meta.Replication{Copies: 1, Keepers: []command.Keeper{first, c.second}}
			if got := plannedCopies(r); got != c.want {
				t.Errorf("%d copies are planned, want %d", got, c.want)
			}
		})
	}
}
