package retention

import "testing"

func TestCovers(t *testing.T) {
	for _, tt := range []struct {
		policy, other string
		want          bool
	}{
		{"all", "all", true},
		{"all", "last=1", true},
		{"all=99y", "all", false},
		{"all=1w", "all=7d", true},
		{"all=6d", "all=1w", false},
		{"all=1y", "all=30d,daily=1y", true},
		{"daily=1y", "all=1h", false},
		{"daily=all", "weekly=1y,monthly=all", true},
		{"daily=99y", "monthly=all", false},
		{"weekly=all", "monthly=1y", false},
		{"all=1y,last=5", "last=5", true},
		{"all=1y", "last=5", false},
	} {
		policy, err := Parse(tt.policy)
		if err != nil {
			t.Fatal(err)
		}
		other, err := Parse(tt.other)
		if err != nil {
			t.Fatal(err)
		}
		if got := policy.Covers(other); got != tt.want {
			t.Errorf("%s covers %s: got %t", tt.policy, tt.other, got)
		}
	}
}
