package cluster

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// After a day, an available node has made up for the day of downtime with which it started.
func TestUptimeMeter(t *testing.T) {
	for _, tc := range []struct {
		name  string
		peers []id.Node // only node 1 is online
		want  int
	}{
		{"no peers", nil, 52},
		{"the only peer is offline", []id.Node{{2}}, 52},
		{"one of two peers is online", []id.Node{{1}, {2}}, 52},
		{"isolated", []id.Node{{2}, {3}}, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			opts := UptimeOptions{
				Path: filepath.Join(t.TempDir(), "uptime.json"), Log: slog.New(slog.DiscardHandler),
				Peers: func() []id.Node { return tc.peers }, Online: func(n id.Node) bool { return n == id.Node{1} },
				HasQuorum: func() bool { return true },
			}
			if err := os.WriteFile(opts.Path, []byte("corrupt"), 0o600); err != nil {
				t.Fatal(err)
			}
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
				defer cancel()
				if err := NewUptimeMeter(opts).Run(ctx); err != nil {
					t.Fatal(err)
				}
				if got := NewUptimeMeter(opts).Percent(); got != tc.want {
					t.Errorf("uptime after a restart is %d%%, want %d%%", got, tc.want)
				}
				time.Sleep(7 * 24 * time.Hour)
				if got := NewUptimeMeter(opts).Percent(); got > tc.want/2 {
					t.Errorf("uptime after a week switched off is still %d%%", got)
				}
			})
		})
	}
}

func TestOftenAlone(t *testing.T) {
	for _, tc := range []struct {
		name                string
		hoursOn, hoursAlone int // each day, from midnight
		want                bool
	}{
		{"alone every night", 24, 8, true},
		{"hardly ever alone", 24, 1, false},
		{"a laptop on holiday", 10, 10, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			opts := UptimeOptions{
				Path: filepath.Join(t.TempDir(), "uptime.json"), Log: slog.New(slog.DiscardHandler),
				Peers:     func() []id.Node { return nil },
				HasQuorum: func() bool { return time.Now().UTC().Hour() >= tc.hoursAlone },
			}
			synctest.Test(t, func(t *testing.T) {
				for range 5 {
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(tc.hoursOn)*time.Hour)
					err := NewUptimeMeter(opts).Run(ctx)
					cancel()
					if err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Duration(24-tc.hoursOn) * time.Hour)
				}
				if got := NewUptimeMeter(opts).OftenAlone(); got != tc.want {
					t.Errorf("OftenAlone is %t, want %t", got, tc.want)
				}
			})
		})
	}
}

func FuzzDecodeUptime(f *testing.F) {
	f.Add([]byte(`{"up":0.5,"down":0.1,"sampled":"2024-01-01T00:00:00Z"}`))
	f.Add([]byte(`{"up":1e308,"down":-1e308}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		u, _ := decodeUptime(data)
		u.Observe(time.Date(2024, 1, 1, 0, 1, 0, 0, time.UTC), true)
		if p := u.Percent(); p < 0 || p > 100 {
			t.Errorf("uptime is %d%%", p)
		}
	})
}
