package peers

import (
	"context"
	"time"
)

type progressKey struct{}

// WithProgress returns a context whose pulls call note whenever a source shows that it is working, even if no
// object is complete. That tells a slow link from a dead one. note must be quick and safe for concurrent use.
func WithProgress(ctx context.Context, note func()) context.Context {
	return context.WithValue(ctx, progressKey{}, note)
}

// WantsProgress reports whether ctx is from WithProgress.
func WantsProgress(ctx context.Context) bool { return ctx.Value(progressKey{}) != nil }

// NoteProgress calls the function that was given to WithProgress, if there is one.
func NoteProgress(ctx context.Context) {
	if note, ok := ctx.Value(progressKey{}).(func()); ok {
		note()
	}
}

// noteQueued counts it as progress if a request waits for its turn at a peer that is sending other objects.
func (l *pull) noteQueued(ctx context.Context) {
	for f := range l.requests {
		heard := time.Unix(0, l.members[f.member].source.in.heard.Load())
		if f.sentAt.Load() == 0 && time.Since(heard) < l.objects.hedgeAfter {
			NoteProgress(ctx)
		}
	}
}
