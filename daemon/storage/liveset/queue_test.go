package liveset

import (
	"context"
	"errors"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A commit keeps its content while it is only queued, but not once history has it and has purged it.
func TestQueuedRepeatDoesNotKeepPurgedContent(t *testing.T) {
	fx := &fixture{Fixture: historytest.New(t), sequence: 1}
	put := fx.OpenChunks()
	secret, pending := put("secret"), put("pending")
	create := func(name string, f chunks.File) command.CommitCmd {
		return command.CommitCmd{
			Folder: fx.Folder, Origin: command.OriginEdit, Changes: []entry.Change{historytest.Put(name, f)},
			Portable: true,
		}
	}
	fx.Enqueue(50, create("f", secret))
	fx.Enqueue(51, create("g", pending))
	fx.Do(create("f", secret))
	fx.Write("f", put("harmless"))
	fx.do(command.PurgeCmd{Folder: fx.Folder, Path: "f", Versions: []meta.Position{fx.Position("f", 1)}})
	if err := fx.Chunks.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}

	_, err := fx.Chunks.Collect(t.Context(), chunks.CollectOptions{Mark: func(ctx context.Context, live *chunks.Marker) error {
		return Mark(ctx, live, fx.Local, fx.Machine, nil)
	}})
	if err != nil {
		t.Fatal(err)
	}
	if fx.Chunks.IsStored(t.Context(), secret) {
		t.Error("the purged content is still stored")
	}
	if !fx.Chunks.IsStored(t.Context(), pending) {
		t.Error("the queued content was collected")
	}
}

func TestQueuedGuestSave(t *testing.T) {
	fx := historytest.New(t)
	put := fx.OpenChunks()
	secret, pending := put("secret"), put("pending")
	committed := fx.AddGuest("bob")
	committed.Changes = []entry.Change{historytest.Put("f", secret)}
	queued := committed
	queued.Save = [16]byte{1}
	queued.Changes = []entry.Change{historytest.Put("g", pending)}
	b := fx.Local.NewBatch()
	for i, cmd := range []command.Command{committed, queued} {
		body, err := command.Encode(cmd)
		if err != nil {
			t.Fatal(err)
		}
		b.Enqueue(local.Item{Sequence: id.Sequence(50 + i), Body: body.Marshal()})
	}
	fx.DoInCluster(committed)
	fx.Write("f", put("harmless"))
	fx.DoInCluster(command.PurgeCmd{Folder: fx.Folder, Path: "f", Versions: []meta.Position{fx.Position("f", 1)}})
	if err := errors.Join(b.Commit(true), fx.Chunks.Sync(t.Context())); err != nil {
		t.Fatal(err)
	}

	_, err := fx.Chunks.Collect(t.Context(), chunks.CollectOptions{Mark: func(ctx context.Context, live *chunks.Marker) error {
		return Mark(ctx, live, fx.Local, fx.Machine, nil)
	}})
	if err != nil {
		t.Fatal(err)
	}
	if fx.Chunks.IsStored(t.Context(), secret) {
		t.Error("the purged content is still stored")
	}
	if !fx.Chunks.IsStored(t.Context(), pending) {
		t.Error("the queued content was collected")
	}
}
