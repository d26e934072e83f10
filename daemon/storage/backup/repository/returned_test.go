package repository

// testReturnedPack deletes a pack and puts it back. A read finds it again if only a read had missed it, and Recheck
// finds it even after a listing has dropped it from the index.
func testReturnedPack(f *fixture) {
	all := blobs(3)
	f.must(f.store(all...))
	packs := f.objects(packDir)
	expectStored := func(want bool) {
		f.Helper()
		for _, b := range all {
			has, err := f.r.Has(chunk(b))
			f.must(err)
			if has != want {
				f.Fatalf("Has = %v, want %v", has, want)
			}
		}
	}
	loseAndReturn := func(notice func()) {
		for key := range packs {
			f.overwrite(key, nil)
		}
		notice()
		f.must(f.r.Recheck(f.ctx))
		expectStored(false)
		for key, data := range packs {
			f.overwrite(key, data)
		}
	}
	byReading := func() { f.read(all, len(all), len(all)) }

	loseAndReturn(byReading)
	f.read(all[:1], 0, 0)
	expectStored(true)
	if !f.r.TakeReturned() {
		f.Error("the return was not reported")
	}

	for _, notice := range []func(){byReading, f.reopen} {
		loseAndReturn(notice)
		f.must(f.r.Recheck(f.ctx))
		expectStored(true)
	}
}
