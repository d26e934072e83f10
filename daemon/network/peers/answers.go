package peers

import (
	"context"
	"maps"
	"sync"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Answers tells objects that a peer lacks from objects that it could not be asked for. It is safe for
// concurrent use.
type Answers struct {
	mu sync.Mutex
	// answered has the peers that have answered every pull that left objects missing. It is nil until
	// there has been such a pull.
	answered map[id.Node]bool
}

type answersKey struct{}

// WithAnswers returns a context whose pulls are recorded in the returned Answers.
func WithAnswers(ctx context.Context) (context.Context, *Answers) {
	a := &Answers{}
	return context.WithValue(ctx, answersKey{}, a), a
}

// Unanswered reports whether a pull has left objects missing without an answer from a peer.
func (a *Answers) Unanswered(peer id.Node) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.answered != nil && !a.answered[peer]
}

// noteAnswers records a pull that has left objects missing.
func noteAnswers(ctx context.Context, members []candidate) {
	a, ok := ctx.Value(answersKey{}).(*Answers)
	if !ok {
		return
	}
	answered := map[id.Node]bool{}
	for _, c := range members {
		if !c.dead && c.failures == 0 {
			answered[c.source.node] = true
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.answered == nil {
		a.answered = answered
	}
	maps.DeleteFunc(a.answered, func(n id.Node, _ bool) bool { return !answered[n] })
}
