package backup

import (
	"errors"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestReadSkipsOnlyUnreachableServer(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	key, err := repository.NewKey()
	must(err)
	opts := repository.Options{Location: backend.Location{URL: t.TempDir()}, Key: key, Dir: t.TempDir()}
	must(repository.Create(ctx, opts, repository.Owner{}))
	repo, err := repository.Open(ctx, opts)
	must(err)
	defer repo.Close()
	data := []byte("the only copy")
	want := peers.Want{Kind: chunks.Chunk, ID: id.Sum(data)}
	must(repo.Put(ctx, objectOf(want), data, false))
	must(repo.Flush(ctx))

	stalled := errors.Join(backend.ErrUnreachable, backend.ErrStalled)
	cases := map[error]int{nil: 0, repository.ErrCorrupt: 0, stalled: 0, backend.ErrUnreachable: 1}
	for failure, wantMissing := range cases {
		r := &backup{failure: failure, tried: make(chan struct{})}
		close(r.tried)
		r.session = &session{backup: r, repo: repo, ctx: ctx}
		missing, err := r.read(ctx, []peers.Want{want}, func(int, []byte) error { return nil })
		r.session.users.Wait()
		must(err)
		if len(missing) != wantMissing {
			t.Errorf("after %q, %d objects are missing, want %d", failure, len(missing), wantMissing)
		}
		if _, got := r.state(); !errors.Is(got, failure) { // A read does not prove that uploads work.
			t.Errorf("the read changed the failure from %q to %q", failure, got)
		}
	}
}
