package chunks

import (
	"encoding/binary"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Content stays readable once the filter is in use, whether it was indexed before or after.
func TestManyMissesHideNothing(t *testing.T) {
	t.Parallel()
	r := newTestStore(t)
	var files []File
	var contents [][]byte
	addContent := func() {
		n := len(files) + 1
		packed, located := noise(n, 300<<10), noise(n+1, 300<<10)
		r.files.set(uint64(n), located)
		files, contents = append(files, r.ingest(packed, Pack), r.ingest(located, Locate(uint64(n)))), append(contents, packed, located)
		r.sync()
		r.ReleaseCache()
	}
	addContent()
	r.reopen()
	for i := range uint64(filterLoadAfter) {
		if r.Has([]id.Digest{id.Sum(binary.AppendUvarint(nil, i))})[0] {
			t.Fatalf("found object %d, which was never stored", i)
		}
	}
	if !r.objects.index.filter.loaded.Load() {
		t.Fatal("the filter was not loaded")
	}
	addContent()
	for i, f := range files {
		r.checkContent(f, contents[i])
	}
}
