package catalog

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Strangers can fill a folder with files that each take minutes.
func TestSlowFilesEndTheirFoldersTurn(t *testing.T) {
	const files = 10
	history := historytest.New(t)
	for i := range files {
		history.Commit(fmt.Sprintf("put %d.jpg content", i))
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		p := NewPhotos(PhotosOptions{Machine: history.Machine})
		if err := p.album(history.Folder, true).scan(ctx, history.Machine); err != nil {
			t.Fatal(err)
		}
		var rounds, done int
		slow := task{first: stageNew, last: stageNew, batch: files, atOnce: 1}
		slow.isEnabled = func() bool { // Each round asks this, and then gives every folder a turn.
			rounds++
			return true
		}
		slow.do = func(context.Context, id.Folder, entry.Version) (func(*photo), error) {
			time.Sleep(time.Minute)
			done++
			if done == files {
				cancel()
			}
			return func(x *photo) { x.Stage = stageDone }, nil
		}
		p.work(ctx, slow)
		if rounds != files {
			t.Errorf("%d slow files were done in %d turns", files, rounds)
		}
	})
}
