package folder

import (
	"context"
	"testing"
)

// The loop delivers the outcome of a large rollback long before it publishes its next snapshot.
func TestResultThatPrecedesTheDeadlineIsReturned(t *testing.T) {
	b := newBoard(Options{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	delivered := false
	err := b.until(ctx, func(snapshot) (bool, error) {
		ready := delivered
		delivered = true
		cancel()
		return ready, nil
	})
	if err != nil {
		t.Errorf("the wait failed although its result was ready: %v", err)
	}
}
