package history

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// records has a minimal Record and one that sets every encoded field.
var records = []Record{
	{Version: entry.Version{State: entry.Live, Entry: entry.Entry{Kind: entry.Dir}}},
	{Gap: 300, CopyOf: entry.ID{1}, Version: entry.Version{
		Version: entry.VersionID{2}, State: entry.Redirected, Redirect: entry.ID{3}, Saved: entry.Time{Seconds: 1<<63 - 1, Nanos: 4},
		Entry: entry.Entry{
			Kind: entry.File, Location: entry.Location{Parent: entry.ID{5}, Name: "\xff\n"},
			Content:    entry.Content{Size: 1 << 60, Hash: id.Digest{6}, Manifest: id.Digest{7}, Target: "t"},
			Attributes: entry.Attributes{Mode: 0o7777, ModTime: entry.Time{Seconds: -1 << 63, Nanos: 1e9 - 1}, User: "u", Group: "g", Xattrs: "x"},
		},
	}},
}

func TestGoldenRecords(t *testing.T) {
	var lines []string
	for _, want := range records {
		row := want.appendRow(nil)
		if got := new(Record); !got.decodeRow(row) || *got != want {
			t.Errorf("decoded %+v, want %+v", got, want)
		}
		for n := range row {
			if new(Record).decodeRow(row[:n]) {
				t.Errorf("decoded the truncated row %x", row[:n])
			}
		}
		lines = append(lines, fmt.Sprintf("%x", row))
	}
	golden.Lines(t, "records.txt", lines)
}

func FuzzVersionRow(f *testing.F) {
	for _, x := range records {
		f.Add(x.appendRow(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var x, y Record
		if x.decodeRow(b) && (!y.decodeRow(x.appendRow(nil)) || x != y) {
			t.Fatalf("%+v decodes as %+v", x, y)
		}
	})
}
