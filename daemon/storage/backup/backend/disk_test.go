package backend

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestHungDiskIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		f := newFixture(t, Options{Location: Location{URL: dir}}, dir)
		impatient := func() context.Context {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			t.Cleanup(cancel)
			return ctx
		}
		store := f.store.(*fileStore)
		ctx := impatient()
		err := store.use(ctx, bulk, func(files fileSystem) error {
			time.Sleep(time.Hour)
			return store.putThrough(ctx, files, "late"+partSuffix, "packs/late", nil)
		})
		f.is(err, context.DeadlineExceeded)

		t.Log("nothing overtakes the abandoned call, even after reopening, but other disks work")
		f.store = f.open(f.opts)
		f.checkAllFail(impatient(), context.DeadlineExceeded)
		other := t.TempDir()
		f.must(f.open(Options{Location: Location{URL: other}, ID: firstID}).Create(impatient()))

		t.Log("when the disk is back, the abandoned upload does not take effect")
		f.checkList(nil)
	})
}
