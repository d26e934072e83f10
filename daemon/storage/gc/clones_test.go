package gc

import (
	"errors"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// The set loads its records on first use and retries after an error.
func TestContentSet(t *testing.T) {
	t.Parallel()
	file := func(s string) chunks.File { return chunks.File{Size: int64(len(s)), Content: id.Sum([]byte(s))} }
	recorded := []chunks.File{file("c"), file("a")}
	fails := errors.New("read failed")
	o := &contentSet{list: func(fn func(chunks.File) error) error {
		if fails != nil {
			return fails
		}
		for _, f := range recorded {
			if err := fn(f); err != nil {
				return err
			}
		}
		return nil
	}}
	if _, err := o.has(file("a")); !errors.Is(err, fails) {
		t.Errorf("got %v, want the read error", err)
	}
	fails = nil
	recorded = append(recorded, file("b"))
	for s, want := range map[string]bool{"a": true, "b": true, "c": true, "old": false} {
		if got, err := o.has(file(s)); got != want || err != nil {
			t.Errorf("%q: %v, %v", s, got, err)
		}
	}
}
