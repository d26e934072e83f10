package cluster

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
)

func TestJudge(t *testing.T) {
	type status = join.MemberStatus
	member := status{Member: true}
	lost := status{Former: true, Lost: true, Recoveries: 1, Fork: 10}
	stranded := vitality{applied: 10}
	healthy := vitality{viable: true, applied: 10}
	for _, tt := range []struct {
		name         string
		mine, theirs status
		own          vitality
		want         verdict
	}{
		{"a survivor of a disaster", member, lost, stranded, follow},
		{"a survivor that is behind", member, lost, vitality{applied: 3}, follow},
		{"a healthy cluster", member, lost, healthy, split},
		{"newer history without a leader", member, lost, vitality{applied: 11}, split},
		{"a reported split that loses its leader", status{Member: true, Split: true}, lost, stranded, split},
		{"an unknown fork", member, status{Lost: true, Recoveries: 1}, vitality{}, split},
		{"a fork in a history that this node never had", member, status{Lost: true, Recoveries: 2, Fork: 99}, stranded, split},
		{"a recovery on a removed machine", status{Former: true}, lost, stranded, undecided},
		{"a stranger's claim", status{}, lost, healthy, undecided},

		{"a lost node that will follow", lost, member, healthy, awaited},
		{"a lost node that did not follow", status{Lost: true, Split: true}, member, healthy, split},
		{"a lost node that carries on", lost, status{Member: true, Split: true}, healthy, split},
		{"recoveries on both sides", lost, lost, healthy, split},
		{"a lost node that has removed this one", lost, status{Former: true}, healthy, split},
		{"a lost node that does not know this key", lost, status{}, healthy, undecided},

		{"a removal", member, status{Former: true}, stranded, removed},
		{"a recovery that removes the others", member, status{Former: true, Recoveries: 1}, stranded, removed},
		{"the same against a healthy cluster", member, status{Former: true, Recoveries: 1}, healthy, split},
		{"a peer that missed this node's admission", member, status{}, stranded, undecided},
		{"a replacement", member, status{Former: true, Replaced: true}, stranded, replaced},
		{"the only voter's replacement", member, status{Replaced: true}, healthy, replaced},
		{"a replacement that the leader does not know of", member, status{Replaced: true}, vitality{viable: true, confirmed: true}, undecided},
		{"a replacement that a removed machine reports", status{Former: true}, status{Replaced: true}, stranded, undecided},
	} {
		if got := judge(tt.mine, tt.theirs, tt.own); got != tt.want {
			t.Errorf("%s: verdict %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestStreak(t *testing.T) {
	for _, tt := range []struct{ answer, atFirst, atLast verdict }{
		{follow, undecided, follow},
		{awaited, awaited, split},
		{replaced, replaced, replaced},
	} {
		var s streak
		s.add(tt.answer)
		s.add(undecided) // starts the count again
		for i := 1; i < lastingAnswers; i++ {
			if got := s.add(tt.answer); got != tt.atFirst {
				t.Errorf("answer %d with verdict %d: got %d, want %d", i, tt.answer, got, tt.atFirst)
			}
		}
		if got := s.add(tt.answer); got != tt.atLast {
			t.Errorf("lasting verdict %d: got %d, want %d", tt.answer, got, tt.atLast)
		}
	}
}
