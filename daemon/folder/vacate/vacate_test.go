package vacate_test

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/push/ingest"
	"github.com/lockstep-sync/lockstep/daemon/folder/vacate"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/foldertest"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// given commits the result of a script, and stops the folder.
func given(f *foldertest.Folder, script string) {
	f.Start(ingest.Options{})
	f.Given(script)
	f.Stop()
}

// plan prepares to remove the directory d, given the contents that are held elsewhere.
func plan(t *testing.T, f *foldertest.Folder, held ...string) *vacate.Plan {
	only, err := ignore.ParseOnly("*,!/d")
	f.Must(err)
	o := vacate.Options{Path: "d", Only: only, Held: map[id.Digest]bool{}}
	for _, content := range held {
		o.Held[id.Sum([]byte(content))] = true
	}
	p, err := vacate.NewPlan(t.Context(), f.Workspace, o)
	f.Must(err)
	return p
}

// remove carries out a plan, and checks the disk and the reported paths and causes.
func remove(t *testing.T, f *foldertest.Folder, p *vacate.Plan, disk string, stayed ...string) {
	t.Helper()
	f.Must(p.Untrack())
	report, err := p.Remove(t.Context())
	f.Must(err)
	var got []string
	for _, x := range report.Stayed {
		got = append(got, string(x.Path)+" "+x.Cause.Code)
	}
	if !slices.Equal(got, stayed) {
		t.Errorf("stayed: got %q, want %q", got, stayed)
	}
	if got := f.Files(""); got != disk {
		t.Errorf("disk: got %q, want %q", got, disk)
	}
}

func TestRemovesWhatIsHeld(t *testing.T) {
	foldertest.Run(t, func(t *testing.T, f *foldertest.Folder) {
		given(f, "write d/a=1 d/sub/b=2 d/link->a dd/c=1")
		remove(t, f, plan(t, f, "1", "2"), "dd/ dd/c=1")
	})
}

func TestLeavesWhatIsNotHeld(t *testing.T) {
	foldertest.Run(t, func(t *testing.T, f *foldertest.Folder) {
		given(f, "write d/.lockstepignore=x d/edited=1 d/held=2 d/unheld=3")
		f.Edit("write d/edited=2 d/x=2")
		remove(t, f, plan(t, f, "x", "1", "2"), "d/ d/.lockstepignore=x d/edited=2 d/unheld=3 d/x=2",
			"d/edited changed", "d/unheld changed", "d/x not_synced", "d/.lockstepignore ignore_rules")
	})
}

func TestLeavesLateEdits(t *testing.T) {
	foldertest.Run(t, func(t *testing.T, f *foldertest.Folder) {
		given(f, "write d/a=1 d/b=1")
		p := plan(t, f, "1")
		f.Edit("write d/a=late")
		defer failpoint.Reset()
		failpoint.Set("vacate/checked", func() error {
			f.Edit("write d/b=later")
			return nil
		})
		remove(t, f, p, "d/ d/a=late d/b=later", "d/a changed", "d/b changed")
	})
}

// A stranger may have chosen the name, which must not become a part of a message.
func TestFailureDoesNotRepeatThePath(t *testing.T) {
	foldertest.Run(t, func(t *testing.T, f *foldertest.Folder) {
		given(f, "write d/a=1")
		p := plan(t, f, "1")
		defer failpoint.Reset()
		failpoint.Set("vacate/checked", func() error {
			return &fs.PathError{Op: "rename", Path: "d/a", Err: fs.ErrPermission}
		})
		f.Must(p.Untrack())
		report, err := p.Remove(t.Context())
		f.Must(err)
		if len(report.Stayed) != 1 || report.Stayed[0].Cause.Text != "permission denied" {
			t.Errorf("stayed: got %v, want one path with only the cause", report.Stayed)
		}
	})
}

func TestCachesGoWithTheirDirectory(t *testing.T) {
	foldertest.Run(t, func(t *testing.T, f *foldertest.Folder) {
		given(f, "write d/gone/a=1 d/stays/b=2")
		f.Edit("write d/gone/.DS_Store=x d/gone/Thumbs.db=x d/stays/Thumbs.db=x")
		f.Edit("write d/gone/@eaDir/a/thumb=x")
		remove(t, f, plan(t, f, "1"), "d/ d/stays/ d/stays/Thumbs.db=x d/stays/b=2", "d/stays/b changed")
	})
}

func TestFindStranded(t *testing.T) {
	for _, test := range []struct {
		name, only, edit string
		want             vacate.Stranded
	}{
		{"leftover copy", "*,!/d", "write a=2", vacate.Stranded{Files: 1, Path: "d"}},
		{"copy with another time", "*,!/d", "write d/a=1", vacate.Stranded{Files: 1, Path: "d"}},
		{"edit", "*,!/d", "write d/a=22", vacate.Stranded{Files: 1, Path: "d", Unsent: true}},
		{"edit of the same size", "*,!/d", "write d/a=2", vacate.Stranded{Files: 1, Path: "d", Unsent: true}},
		{"new files", "*,!/d", "write d/b=1 d/sub/c=1", vacate.Stranded{Files: 2, Path: "d", Unsent: true}},
		{"place that never synced", "*,!*.iso", "write d/b.iso=1", vacate.Stranded{Files: 1, Path: "d/b.iso"}},
		{
			"ignored files", "*,!/d/e",
			"write .lockstepignore=x d/e/.lockstepignore=y d/e/.DS_Store=1 d/e/x=1 d/e/y/z=1 d/e/sub/work=1 d/e/work=1",
			vacate.Stranded{Files: 2, Path: "d/e"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			foldertest.Run(t, func(t *testing.T, f *foldertest.Folder) {
				given(f, "write a=1 d/a=1")
				f.Edit(test.edit)
				only, err := ignore.ParseOnly(test.only)
				f.Must(err)
				got, err := vacate.FindStranded(t.Context(), f.Workspace, only, nil)
				f.Must(err)
				if got != test.want {
					t.Errorf("got %+v, want %+v", got, test.want)
				}
			})
		})
	}
}

// A search that gave up early would let the folder count as in sync.
func TestUnsentWorkIsFoundBehindManyFiles(t *testing.T) {
	var many strings.Builder
	for i := range 10_001 {
		fmt.Fprintf(&many, " b/%d=", i)
	}
	foldertest.Run(t, func(t *testing.T, f *foldertest.Folder) {
		given(f, "write d/e/a=1")
		f.Edit("write d/e/work=1" + many.String())
		for _, patterns := range []string{"*,!e", "*,!/b,!/d/e"} {
			only, err := ignore.ParseOnly(patterns)
			f.Must(err)
			got, err := vacate.FindStranded(t.Context(), f.Workspace, only, nil)
			f.Must(err)
			if want := (vacate.Stranded{Files: 1, Path: "d/e", Unsent: true}); got != want {
				t.Errorf("only=%s: got %+v, want %+v", patterns, got, want)
			}
		}
	})
}
