package cluster

import (
	"testing"
	"time"
)

func TestAbsentSince(t *testing.T) {
	var never time.Time
	now := time.Date(2026, 5, 2, 12, 0, 0, 0, time.UTC)
	yesterday := now.AddDate(0, 0, -1)
	for _, tt := range []struct {
		name         string
		absent       bool
		before, want time.Time
	}{
		{"begins", true, never, now},
		{"continues", true, yesterday, yesterday},
		{"ends", false, yesterday, never},
		{"began under a wrong clock", true, now.AddDate(1, 0, 0), now},
	} {
		if got := absentSince(tt.before, tt.absent, now); !got.Equal(tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
