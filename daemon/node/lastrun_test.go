package node

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/home"
)

// A start knows how the daemon before ended, if nobody had asked for that.
func TestLastRun(t *testing.T) {
	t.Parallel()
	h := home.Dir(t.TempDir())
	if err := os.WriteFile(h.LockFile(), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	begin := func(want string) {
		t.Helper()
		last, err := begin(h, began)
		if err != nil || (last == "") != (want == "") || !strings.Contains(last, want) {
			t.Errorf("the last run %q, %v; want %q", last, err, want)
		}
	}
	begin("")
	begin("was killed")
	end(h, began, nil)
	begin("")
	end(h, began, errors.New("no space\nleft "+strings.Repeat("\x01", 2000)))
	begin("ended by itself: no space")
	if err := note(h, control.LastRun{Started: began, Boot: "another/1"}); err != nil {
		t.Fatal(err)
	}
	begin("lost its power")
	if st, err := os.Stat(h.LockFile()); err != nil || st.Size() != runSize {
		t.Errorf("the record does not fit: %v, %v", st, err)
	}
}

// A node that begins again in the same daemon, for a part of its home was mended, still knows how
// the daemon before ended; and where that mending fails, the next daemon knows of it.
func TestLastRunOfANodeThatBeginsAgain(t *testing.T) {
	t.Parallel()
	h := home.Dir(t.TempDir())
	if err := os.WriteFile(h.LockFile(), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(want string, err error) {
		t.Helper()
		r := &daemonRun{home: h}
		for range 2 {
			if last := r.begin(time.Now(), slog.New(slog.DiscardHandler)); (last == "") != (want == "") || !strings.Contains(last, want) {
				t.Errorf("the last run %q; want %q", last, want)
			}
		}
		r.end(err)
	}
	run("", errors.New("the disk fails"))
	run("the disk fails", nil)
	run("", nil)
}
