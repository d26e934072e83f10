//go:build linux || darwin

package mount

import (
	"context"
	"errors"
	"io"
	"strconv"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

func TestCallGivesUpWhileOthersSucceed(t *testing.T) {
	c := newClient(Options{})
	c.patience = firstPause
	broken := errors.New("input/output error")
	attempts := 0
	err := c.call(t.Context(), "file", func(context.Context) error {
		c.answered("other", nil)
		attempts++
		if attempts > 2 {
			return nil
		}
		return broken
	})
	if !errors.Is(err, broken) {
		t.Fatalf("got %v after %d attempts", err, attempts)
	}
}

func TestPurgedContentIsReportedAtOnce(t *testing.T) {
	var problem *reason.Reason
	c := newClient(Options{Problem: func(r *reason.Reason) { problem = r }})
	attempts := 0
	err := c.call(t.Context(), "file", func(context.Context) error {
		attempts++
		return api.AsError(reason.Errorf(reason.DrivePurged(""), "it was purged"))
	})
	if err == nil || attempts != 1 || problem == nil {
		t.Fatalf("got %v after %d attempts, and the problem %v", err, attempts, problem)
	}
}

// anyBytes is an endless file whose content does not matter.
type anyBytes struct{}

func (anyBytes) ReadAt(dest []byte, _ int64) (int, error) { return len(dest), nil }

func TestLargeUploadHasTimeToBeStored(t *testing.T) {
	const size = int64(time.Hour/time.Second) * slowestStore
	body := &progressReader{r: io.NewSectionReader(anyBytes{}, 0, size)}
	if _, err := io.CopyN(io.Discard, body, 1); err != nil {
		t.Fatal(err)
	}
	if !body.hasAdvanced() {
		t.Error("the first byte was not noticed")
	}
	if body.hasAdvanced() {
		t.Error("a stalled upload advances")
	}
	if _, err := io.Copy(io.Discard, body); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if !body.hasAdvanced() {
			t.Fatal("an upload that is being stored has stalled")
		}
	}
}

func TestRecentMapIsBounded(t *testing.T) {
	m := recentMap[int]{limit: 10}
	for i := range 95 {
		m.put(strconv.Itoa(i), i)
	}
	for key, want := range map[string]int{"74": 0, "85": 85, "94": 94} {
		if got := m.get(key); got != want {
			t.Errorf("%s has %d, want %d", key, got, want)
		}
	}
}
