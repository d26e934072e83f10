package appgate

import (
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

var docs = id.Folder{1}

// syncer plays syncs, one minute apart.
type syncer struct {
	progress
	now time.Time
}

func newSyncer() *syncer {
	s := &syncer{now: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)}
	s.sync("first", "first", 1)
	s.sync("first", "first", 1)
	return s
}

func (s *syncer) sync(fingerprint, epoch string, head id.Revision) {
	s.now = s.now.Add(time.Minute)
	s.begin(s.now, fingerprint, epoch)
	s.Listed = revisions{docs: head}
}

func (s *syncer) wantTaken(t *testing.T, want id.Revision) {
	t.Helper()
	if got := s.Taken[docs]; got != want {
		t.Errorf("the client has taken revision %d, want %d", got, want)
	}
}

func TestOnlyAnOrdinarySyncTakesDeletions(t *testing.T) {
	s := newSyncer()
	s.sync("first", "first", 5)
	s.wantTaken(t, 1)
	s.sync("second", "second", 9) // It may be interrupted before its echoes.
	s.wantTaken(t, 5)
	s.sync("second", "second", 9)
	s.wantTaken(t, 5)
	s.sync("second", "second", 9)
	s.wantTaken(t, 9)
}

// Version 3.7 repeats an echo whenever it lists that directory, which it does not in each sync.
func TestEchoesAreTakenOnlyByAThoroughSyncWithoutAny(t *testing.T) {
	s := newSyncer()
	s.sync("second", "a", 9)
	s.noteEcho(7)
	s.sync("second", "b", 9)
	s.noteEcho(7)
	if s.Echoes != 7 {
		t.Errorf("a repeated echo has changed the epoch: %d", s.Echoes)
	}
	for range 3 {
		s.sync("second", "b", 9)
		s.wantTaken(t, 1)
	}
	s.sync("second", "the next day", 9)
	s.sync("second", "the next day", 9)
	s.wantTaken(t, 9)
}

func TestAFailureRenewsOnlyDuringARecovery(t *testing.T) {
	s := newSyncer()
	s.sync("second", "second", 1)
	s.now = s.now.Add(30 * 24 * time.Hour) // The lid was closed during that sync.
	s.sync("second", "second", 1)
	s.noteFailure(s.now, "film")
	s.now = s.now.Add(time.Hour)
	if !s.isOwing() {
		t.Error("the client gets no chance to try again")
	}
	s.sync("third", "third", 1)
	s.noteFailure(s.now, "film")
	s.sync("third", "third", 1)
	s.sync("third", "third", 1)
	if !s.isOwing() {
		t.Error("the client is not given longer after a second failure")
	}
	s.now = s.now.Add(time.Hour)
	s.sync("third", "third", 1)
	if s.isOwing() {
		t.Error("a file that the client no longer sends is still awaited")
	}
	s.now = s.now.Add(2 * lastRetry)
	s.sync("third", "third", 1)
	s.sync("third", "third", 1)
	s.noteFailure(s.now, "film")
	if s.isOwing() {
		t.Error("an ordinary failure renews the fingerprint")
	}
}

func TestOwedPathsAreLimited(t *testing.T) {
	s := newSyncer()
	for i := range 2 * maxOwed {
		s.noteFailure(s.now, digest(string(rune(i))))
	}
	if _, ok := s.Owed[anyPath]; !ok || len(s.Owed) != maxOwed+1 {
		t.Errorf("%d paths are owed", len(s.Owed))
	}
}

func TestOnlyAShortStopOfTheOriginalIsAPause(t *testing.T) {
	stop := stopMark{At: time.Now(), Original: "file"}
	for name, c := range map[string]struct {
		stop, start stopMark
		want        bool
	}{
		"restart":             {stop, stopMark{stop.At.Add(time.Minute), "file"}, true},
		"long stop":           {stop, stopMark{stop.At.Add(maxPause), "file"}, false},
		"clock has gone back": {stop, stopMark{stop.At.Add(-time.Minute), "file"}, false},
		"copy":                {stop, stopMark{stop.At, "another"}, false},
		"no mark":             {stopMark{At: stop.At}, stopMark{At: stop.At}, false},
	} {
		if got := c.stop.isPause(c.start); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func FuzzParseCookie(f *testing.F) {
	given := cookie{era: "ERA", heads: []head{{docs, 7, [8]byte{2}}, {id.Folder{3}, 0, [8]byte{}}}}
	text := given.encode("key")
	f.Add(text)
	f.Add(given.encode("another key"))
	f.Add("X" + text)
	f.Add("..")
	f.Fuzz(func(t *testing.T, returned string) {
		got, ok := parseCookie(returned, "key")
		if ok != (returned == text) {
			t.Errorf("%q is accepted: %t", returned, ok)
		}
		isSame := got.era == given.era && slices.Equal(got.heads, given.heads)
		if ok && !isSame {
			t.Errorf("got %v, want %v", got, given)
		}
	})
}
