package watcher

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/settle"
)

func tells(b Batch, p id.Path) bool {
	return slices.ContainsFunc(b.Paths, func(d Dirty) bool { return d.Path == p })
}

// TestGoneWaitsForItsNewPath: a file or directory that was renamed is not told as gone
// before its new path is told, though that one takes longer to settle.
func TestGoneWaitsForItsNewPath(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"file", "directory"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			x := prepare(t)
			from, to := filepath.Join(x.root, "from"), filepath.Join(x.root, "to")
			made := from
			if kind == "directory" {
				made = filepath.Join(from, "file")
				if err := os.Mkdir(from, 0o755); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.WriteFile(made, []byte("text"), 0o644); err != nil {
				t.Fatal(err)
			}
			put := false
			x.sentBack = func(b Batch) bool {
				if put || !tells(b, "from") || !tells(b, "to") {
					return false
				}
				put = true
				x.w.Requeue("from")
				for range 10 { // each time later
					x.w.Requeue("to")
				}
				return true
			}
			x.start()
			if err := os.Rename(from, to); err != nil {
				t.Fatal(err)
			}
			x.until("the new path", func(all []Batch) bool {
				for _, b := range all {
					if tells(b, "to") {
						return true
					}
					if tells(b, "from") && b.Paths[0].Stat.Kind == vfs.Absent {
						t.Fatalf("told as gone first: %v", b.Paths)
					}
				}
				return false
			})
			if !put {
				t.Error("the two never came together")
			}
			x.flush()
			if _, had, _ := x.index.Lookup("from"); had {
				t.Error("never told as gone")
			}
		})
	}
}

// TestWhatGoneWaitsFor: a path that is gone waits for what was there, not for something new that
// was given its inode number again, and never for long.
func TestWhatGoneWaitsFor(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		dir     bool
		another bool // was at the old path
		edited  bool
		gone    time.Duration
		want    bool
	}{
		{name: "file", want: true},
		{name: "file, for long", gone: renameWait + 1},
		{name: "edited file", edited: true, want: true},
		{name: "another file", another: true},
		{name: "directory", dir: true, want: true},
		{name: "directory, for long", dir: true, gone: renameWait + 1},
		{name: "another directory", dir: true, another: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			x := prepare(t)
			x.write("to", "text")
			if tt.dir {
				x.must(os.Remove(x.path("to")))
				x.mkdir("to")
				x.write("to/f", "text")
			}
			f, err := vfs.OpenReal(x.root)
			x.must(err)
			defer f.Close()
			stat := func(p id.Path) vfs.Stat {
				st, err := f.Lstat(p)
				x.must(err)
				if tt.another && st.Kind == vfs.File {
					st.MTime--
					st.CTime -= int64(time.Hour) // before this one was born
				}
				return st
			}
			was := stat("to")
			if tt.edited {
				if _, known := vfs.IsSameInode(f, "to", was); !known {
					t.Skip("SKIPPED: this filesystem tells no birth times")
				}
				was.Size--
			}
			x.index.record(Dirty{Path: "from", Stat: was})
			if tt.dir {
				x.index.record(Dirty{Path: "from/f", Stat: stat("to/f")})
			}
			l := newLoop(New(x.o))
			now := time.Now()
			l.m.Touch("to", now)
			near := vfs.NewDirCache(f)
			defer near.Close()
			b := &builder{l: l, f: f, near: near, now: now}
			got, err := b.renamed(settle.Settled{Path: "from", Gone: now.Add(-tt.gone)}, "from", was)
			if err != nil || got != tt.want {
				t.Errorf("waits: %v, %v, want %v", got, err, tt.want)
			}
		})
	}
}

// TestRecordsBelowAFile: what a crash has left recorded below a path that is a file by now is told as
// gone, or it would wait for ever.
func TestRecordsBelowAFile(t *testing.T) {
	t.Parallel()
	x := prepare(t)
	x.write("d", "a file")
	x.start()
	x.index.record(Dirty{Path: "d/below", Stat: vfs.Stat{Kind: vfs.File, Size: 1}})
	x.w.Requeue("d/below")
	x.flush()
	if _, left := x.index.paths()["d/below"]; left {
		t.Errorf("still recorded; reported: %v", x.reports())
	}
}
