package cluster

import (
	"encoding/json"
	"log/slog"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
)

func TestContactLapses(t *testing.T) {
	db, err := local.Open("local", local.Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	start := func(isReliedOn bool) *Contact {
		return NewContact(ContactOptions{
			Local: db, IsReliedOn: func() bool { return isReliedOn }, Log: slog.New(slog.DiscardHandler),
		})
	}
	if start(false).HasLapsed() {
		t.Error("a machine that has just been upgraded does not serve")
	}
	if found, err := db.ReadNote(ContactNote, new(time.Time)); !found || err != nil {
		t.Errorf("every restart would begin a new day: %v", err)
	}
	for _, tt := range []struct {
		name             string
		ago              time.Duration
		isReliedOn, want bool
	}{
		{"a night", 12 * time.Hour, false, false},
		{"over a day", 25 * time.Hour, false, true},
		{"a server", 25 * time.Hour, true, false},
		{"a clock that was set back", -25 * time.Hour, false, true},
	} {
		note, _ := json.Marshal(time.Now().Add(-tt.ago))
		if err := db.SetNote(ContactNote, note, false); err != nil {
			t.Fatal(err)
		}
		if got := start(tt.isReliedOn).HasLapsed(); got != tt.want {
			t.Errorf("%s: HasLapsed is %v", tt.name, got)
		}
	}
}
