package liveset

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

type fixture struct {
	*historytest.Fixture
	sequence id.Sequence
	files    map[string]chunks.File
}

func (fx *fixture) do(c command.Command) {
	fx.sequence++
	fx.Apply(meta.Envelope{Node: fx.Self, Session: fx.Session, Sequence: fx.sequence}, c)
}

// keep makes n a keeper that holds everything up to a revision.
func (fx *fixture) keep(n id.Node, upTo id.Revision, missing ...command.Span) {
	fx.do(command.KeeperCmd{
		Op: command.KeeperOffer, Folder: fx.Folder,
		Keeper: command.Keeper{ID: n, Name: "k" + n.String()[:4], Offer: command.OfferFull},
	})
	v := fx.Machine.View()
	defer v.Close()
	r, _ := v.Keepers(fx.Folder).Replication()
	k := r.Keeper(n)
	k.Watermark, k.Missing = upTo, missing
	fx.do(command.KeeperCmd{Op: command.KeeperAdvance, Folder: fx.Folder, Keeper: k})
}

// newFixture commits six revisions. "old" and "shared" are overwritten by "indexed", and another
// folder has "shared" too. Of the current files, only "indexed" and "newest" can be served from disk.
func newFixture(t *testing.T) *fixture {
	fx := &fixture{historytest.New(t), 1, map[string]chunks.File{}}
	put, b := fx.OpenChunks(), fx.Local.NewBatch()
	b.SetFolder(local.Folder{ID: fx.Folder, Root: "/docs"})
	for i, name := range []string{"old", "shared", "indexed", "packed", "pending", "newest", "uncommitted"} {
		data := make([]byte, 400_000)
		rand.NewChaCha8([32]byte{byte(i)}).Read(data)
		fx.files[name] = put(string(data))
		if i < 2 {
			fx.Write("indexed", fx.files[name])
			continue
		}
		row := local.Row{ID: entry.ID{1}, Entry: historytest.Put(name, fx.files[name]).New}
		if name != "uncommitted" {
			fx.Write(name, fx.files[name])
			row.ID = fx.Position(id.Path(name), id.Revision(i+1)).ID
		}
		if row.Unpacked = name == "pending"; name != "packed" {
			row.File = uint64(i)
		}
		b.Update(fx.Folder, reconcile.Update{Path: id.Path(name), New: row})
	}
	other := id.Folder{0xf1}
	fx.do(command.FolderCmd{Op: command.FolderCreate, ID: other, Name: "other"})
	fx.Apply(meta.Envelope{Node: fx.Self, Session: fx.Session, Lane: other, Sequence: 1},
		command.CommitCmd{
			Folder: other, Origin: command.OriginEdit,
			Changes: []entry.Change{historytest.Put("x", fx.files["shared"])},
		})
	if err := errors.Join(b.Commit(true), fx.Chunks.Sync(t.Context())); err != nil {
		t.Fatal(err)
	}
	return fx
}

func TestEvict(t *testing.T) {
	second := id.Node{2}
	covered := func(fx *fixture) { fx.keep(second, 6) }
	for name, c := range map[string]struct {
		before, afterMark func(*fixture)
		evicted           string
	}{
		"too few keepers": {before: func(*fixture) {}},
		"covered":         {before: covered, evicted: "indexed newest old"},
		"one is behind":   {before: func(fx *fixture) { fx.keep(second, 5) }, evicted: "indexed old"},
		"missing": {
			before: func(fx *fixture) { fx.keep(second, 6, command.SpanOf(0, 1)) }, evicted: "indexed newest",
		},
		"is a keeper": {before: func(fx *fixture) { covered(fx); fx.keep(fx.Self, 0) }},
		"becomes a keeper": {before: covered, evicted: "indexed newest", afterMark: func(fx *fixture) {
			files := fx.Chunks.Reader()
			defer files.Close()
			for r, err := range fx.Chunks.Rows(t.Context(), fx.files["old"], nil) {
				if err := errors.Join(err, fx.Chunks.EnsureStored(t.Context(), r.ID, files)); err != nil {
					fx.T.Error(err)
				}
			}
			fx.keep(fx.Self, 1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			fx := newFixture(t)
			fx.keep(id.Node{1}, 6)
			c.before(fx)
			_, err := fx.Chunks.Collect(t.Context(), chunks.CollectOptions{Mark: func(ctx context.Context, live *chunks.Marker) error {
				if c.afterMark != nil {
					defer c.afterMark(fx)
				}
				return Mark(ctx, live, fx.Local, fx.Machine, Exemptions{fx.Folder: {EvictFrom: fx.Self}})
			}})
			if err != nil {
				t.Fatal(err)
			}
			var evicted []string
			for name, f := range fx.files {
				if n, err := fx.Chunks.Unpacked(t.Context(), f); err != nil {
					t.Errorf("the manifest of %s is gone: %v", name, err)
				} else if n > 0 {
					evicted = append(evicted, name)
				}
			}
			slices.Sort(evicted)
			if got := strings.Join(evicted, " "); got != c.evicted {
				t.Errorf("evicted %q, want %q", got, c.evicted)
			}
		})
	}
}
