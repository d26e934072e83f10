package peers

import (
	"context"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestAnswersTellLackingFromUnreachable(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, lacking, unreachable := start(t, m), start(t, m), start(t, m)
	waitOnline(t, a, lacking, unreachable)
	m.remove(unreachable.id())
	want := []Want{{Kind: chunks.Chunk, ID: id.Sum([]byte("x")), Len: 1}}
	ctx, answers := WithAnswers(t.Context())
	if missing, err := a.Pull(ctx, id.Folder{}, nil, want, gather(t, want).got); err != nil || len(missing) != 1 {
		t.Fatalf("missing %v, error %v", missing, err)
	}
	if answers.Unanswered(lacking.id()) || !answers.Unanswered(unreachable.id()) {
		t.Errorf("answered: %v", answers.answered)
	}
	checkFailedRequest(ctx, t, answers, lacking.id())
}

// checkFailedRequest checks that a later pull that fails takes back a peer's answer for good.
func checkFailedRequest(ctx context.Context, t *testing.T, answers *Answers, peer id.Node) {
	t.Helper()
	noteAnswers(ctx, []candidate{{source: &source{node: peer}, failures: 1}})
	noteAnswers(ctx, []candidate{{source: &source{node: peer}}})
	if !answers.Unanswered(peer) {
		t.Error("a failed request counts as an answer")
	}
}
