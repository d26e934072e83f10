package peers

import (
	"context"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestPauseStopsOneFolder(t *testing.T) {
	t.Parallel()
	for _, side := range []string{"sender", "receiver"} {
		t.Run(side, func(t *testing.T) {
			t.Parallel()
			m := &members{}
			sender, receiver := start(t, m), start(t, m)
			waitOnline(t, receiver, sender)
			pausing := map[string]*node{"sender": sender, "receiver": receiver}[side]
			folder := id.Folder{2}
			want := sender.backend.put(randoms(4, 100<<10)...)
			expectNothing := func(when string) {
				t.Helper()
				ctx, answers := WithAnswers(t.Context())
				missing, err := receiver.Pull(ctx, folder, nil, want, gather(t, want).got)
				if err != nil || len(missing) != len(want) {
					t.Fatalf("%s: got missing %v and error %v, want all missing", when, missing, err)
				}
				if !answers.Unanswered(sender.id()) {
					t.Errorf("%s: the sender counts as lacking the objects", when)
				}
			}

			sender.backend.onObject(func(ctx context.Context, _ id.Digest) ([]byte, bool, error) {
				pausing.SetPaused(folder, true)
				<-ctx.Done()
				return nil, false, ctx.Err()
			})
			expectNothing("under way")
			sender.backend.onObject(nil)
			waitFor(t, receiver, "no backoff", func() bool { return len(receiver.candidates(id.Folder{1}, nil)) == 1 })
			expectNothing("afterwards")
			mustPull(t, receiver, nil, want) // another folder

			pausing.SetPaused(folder, false)
			missing, err := receiver.Pull(t.Context(), folder, nil, want, gather(t, want).got)
			if err != nil || len(missing) > 0 {
				t.Errorf("after resuming: got missing %v and error %v", missing, err)
			}
		})
	}
}
