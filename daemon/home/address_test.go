package home

import (
	"log/slog"
	"net"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/home/config"
)

func TestListenOnBusyPort(t *testing.T) {
	t.Parallel()
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	busy := other.Addr().String()
	for name, test := range map[string]struct {
		auto         bool
		settings     config.Config
		moves, saves bool
	}{
		"default port":          {auto: true, moves: true, saves: true},
		"advertised port":       {auto: true, settings: config.Config{Advertise: "a.example:1"}, moves: true},
		"chosen at setup":       {},
		"chosen in config.toml": {auto: true, settings: config.Config{Listen: busy}},
	} {
		t.Run(name, func(t *testing.T) {
			h, c := Dir(t.TempDir()), Config{Listen: busy, Advertise: busy, AutoPort: test.auto, Follow: true}
			if err := h.SaveConfig(c); err != nil {
				t.Fatal(err)
			}
			c = c.WithSettings(test.settings)
			l, err := h.Listen(&c, slog.New(slog.DiscardHandler))
			if (err == nil) != test.moves {
				t.Fatalf("Listen returned error %v", err)
			}
			if err != nil {
				return
			}
			defer l.Close()
			if c.Listen != l.Addr().String() || c.Advertise == busy {
				t.Errorf("listening on %s with configuration %+v", l.Addr(), c)
			}
			if saved, err := h.LoadConfig(); err != nil || (saved.Listen == c.Listen) != test.saves {
				t.Errorf("listening on %s, saved %+v, %v", l.Addr(), saved, err)
			}
		})
	}
}

func TestSeveralAdvertisedAddresses(t *testing.T) {
	t.Parallel()
	c, err := Dir(t.TempDir()).NewConfig("a", "127.0.0.1:0", "a.example:1,[2001:db8::1]:2")
	if err != nil {
		t.Fatal(err)
	}
	for setting, want := range map[string][]string{"": {"a.example:1", "[2001:db8::1]:2"}, "b:1": {"b:1"}, "b:1,c:2": {"b:1", "c:2"}} {
		if got := c.WithSettings(config.Config{Advertise: setting}).Advertised(); !slices.Equal(got, want) {
			t.Errorf("advertise = %q: got %q, want %q", setting, got, want)
		}
	}
}

func TestPortZeroMovesIfTakenAfterSetup(t *testing.T) {
	h := Dir(t.TempDir())
	c, err := h.NewConfig("a", "127.0.0.1:0", "")
	if err != nil {
		t.Fatal(err)
	}
	if other, err := net.Listen("tcp", c.Listen); err == nil { // Otherwise it is taken already.
		defer other.Close()
	}
	l, err := h.Listen(&c, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	_ = l.Close()
}
