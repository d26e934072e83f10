package rewind

import (
	"context"
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
)

// fixture is a Service over a history that the test writes directly. It can only plan changes.
type fixture struct {
	*historytest.Fixture
	*Service
	reading *history.Service
}

func newFixture(t testing.TB) *fixture {
	h := historytest.New(t)
	reading := history.New(history.Options{
		Machine: h.Machine, Local: h.Local, Members: h.Members, Folders: h.Folders, Quorum: localQuorum{},
	})
	t.Cleanup(reading.Close)
	proposer := propose.New(propose.Options{
		Self: h.Self, Local: h.Local, Machine: h.Machine, Level: func() level.Level { return level.Latest },
	})
	service := New(Options{
		Views: reading.Views(), Resolve: h.Folders.Resolve, NodeName: h.Members.NameInHistory,
		Authors: author.NewSource(proposer, nil, localQuorum{}), Quorum: localQuorum{}, Checker: allRestorable{},
		HasCheckpoints: reading.HasCheckpoints, IsPrivate: h.Folders.IsPrivate,
	})
	return &fixture{Fixture: h, Service: service, reading: reading}
}

// localQuorum supports only reads.
type localQuorum struct{ author.Quorum }

func (localQuorum) Freshness(context.Context, bool) (api.Freshness, error) {
	return api.Freshness{}, nil
}

func (localQuorum) Unreachable(context.Context) bool { return false }

func (localQuorum) Leader() id.Node { return id.Node{} }

type allRestorable struct{}

func (allRestorable) CheckRestorable(context.Context, *meta.View, meta.Folder, id.Path, id.Revision, id.Revision) error {
	return nil
}

func number(r uint64) api.Rev {
	return api.Rev{Kind: api.RevNumber, Number: r, Text: fmt.Sprint(r)}
}

func docs(path string) api.Target {
	return api.Target{Folder: "docs", Rel: api.RawPath(path)}
}
