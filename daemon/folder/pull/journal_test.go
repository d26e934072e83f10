package pull

import (
	"errors"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func FuzzDecodeJournal(f *testing.F) {
	db, err := local.Open("local", local.Options{InMemory: true})
	if err != nil {
		f.Fatal(err)
	}
	defer db.Close()
	p := &Puller{ws: &workspace.Workspace{Local: db}}
	row := local.Row{ID: entry.ID{1}, Entry: entry.Entry{Kind: entry.File, Location: entry.Location{Name: "a"}}}
	op := reconcile.Op{Kind: reconcile.Install, Update: reconcile.Update{Path: "a", New: row}}
	writeErr := (&Job{puller: p, ws: p.ws}).writeJournal([]*task{{Op: op}})
	seed, readErr := db.Journal(p.ws.ID)
	tasks, err := decodeJournal(seed, db.Tree(p.ws.ID))
	if err = errors.Join(writeErr, readErr, err); err != nil || len(tasks) != 1 || tasks[0].Op != op {
		f.Fatalf("round trip gave %v, %v", tasks, err)
	}
	f.Add(seed)
	f.Add(seed[:len(seed)/2])
	f.Fuzz(func(t *testing.T, record []byte) {
		if _, err := decodeJournal(record, db.Tree(p.ws.ID)); err != nil && !errors.Is(err, errJournal) {
			t.Fatal(err)
		}
	})
}
