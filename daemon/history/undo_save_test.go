package history

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/saves"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestUndoOfSeveralRevisions(t *testing.T) {
	t.Parallel()
	const (
		sed = "put tmp 2; del tmp, put f 2"
		vim = "put 4913 0; del 4913; mv f f~; put f 2"
	)
	// Each history starts with f=1. Its steps are revisions through a mount, or pauses.
	for _, c := range []struct{ name, history, undo, want string }{
		{"temporary file", sed, "f", "f=1"},
		{"temporary file, by folder", sed, "", "f=1"},
		{"temporary file, by revision", sed, "@3", "f=1"},
		{"temporary file, by its name", sed, "tmp", "f=2 tmp=2"},
		{"older source", "put g 2; 1m; del g, put f 2", "f", "f=1 g=2"},
		{"older source, just edited", "put g 3; 1m; put g 2; del g, put f 2", "f", "f=1 g=2"},
		{"new file deleted", "put g 2; del g", "", "f=1 g=2"},
		{"backup deleted", vim + "; del f~", "f", "f=1"},
		{"backup deleted, by folder", vim + "; del f~", "", "f=1"},
		{"backup deleted, by revision", vim + "; del f~", "@5", "f=1"},
		{"backup kept", vim, "f", "f=1"},
		{"backup ignored", "del f; put f 2", "f", "f=1"},
		{"new file from a draft", "put g.tmp 2; mv g.tmp g", "", "f=1"},
		{"new file renamed", "put g 2; mv g h", "", "f=1 g=2"},
		{"older file moved in", "put g 2; 1m; del f; mv g f", "f", "g=2"},
		{"other file deleted", "put g 3; put f 2; del g", "", "f=2 g=3"},
		{"backup replaced", "put f~ 0; 1m; del f, put f~ 1; put f 2", "", "f=1 f~=0"},
		{"swap file, by its name", "put .f.swp 2; del .f.swp", ".f.swp", ".f.swp=2 f=1"},
		{"renamed for good", "mv f g; put f 2", "f", "g=1"},
		{"made again later", "del f; 1m; put f 2", "f", ""},
		{"new directory deleted", "dir d; put d/g 2; put d/g 3; del d/g; del d", "", "d/ d/g=3 f=1"},
		{"slow deletion", "dir d, dir d/e, put d/a 1, put d/e/b 2; del d/a; 50s; del d/e/b; 50s; del d/e; del d", "", "d/ d/a=1 d/e/ d/e/b=2 f=1"},
		{"deletion after a pause", "dir d, put d/a 1, put d/b 2; del d/a; 50s; put f 2; 50s; del d/b; del d", "d", "d/ d/b=2 f=2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			fx := newFixture(t)
			fx.Commit("put f 1")
			fx.commitSteps(api.ThroughMount, c.history)
			fx.wantAfterUndo(c.undo, c.want)
		})
	}
}

// commitSteps commits a revision for each step that is not a pause.
func (fx *fixture) commitSteps(message, steps string) {
	for step := range strings.SplitSeq(steps, "; ") {
		if pause, err := time.ParseDuration(step); err == nil {
			fx.Now = fx.Now.Add(pause)
			continue
		}
		cmd := fx.PlanLines(strings.Split(step, ", ")...)
		cmd.Message = message
		fx.Do(cmd)
	}
}

func (fx *fixture) wantAfterUndo(arg, want string) {
	fx.T.Helper()
	plan, err := fx.planUndo(arg)
	if err != nil {
		fx.T.Fatal(err)
	}
	changes := plan.changes(entry.TimeOf(fx.Now))
	fx.Do(meta.CommitCmd{Folder: fx.Folder, Origin: meta.OriginTransaction, Changes: changes})
	if got := formatFiles(fx.files()); got != want {
		fx.T.Errorf("after undoing %q: got %q, want %q", arg, got, want)
	}
}

// programs has the steps by which each program saves d/f, whose content was OLD, as NEW.
var programs = map[string]string{
	"KeeWeb":           "put d/f.tmp NEW; del d/f.tmp, put d/f NEW",
	"KeePass":          "put d/f.tmp NEW; del d/f; mv d/f.tmp d/f",
	"slow draft":       "put d/f.tmp 0; 5m; put d/f.tmp NEW; del d/f; mv d/f.tmp d/f",
	"any draft name":   "put d/x NEW; del d/f; mv d/x d/f",
	"any backup name":  "mv d/f d/x; put d/f NEW; del d/x",
	"backup by a copy": "put d/f~ OLD; put d/f NEW; del d/f~",
	"draft by a copy":  "put d/x NEW; put d/f NEW; del d/x",
	"draft directory":  "dir d/x; put d/x/f NEW; del d/x/f, put d/f NEW; del d/x",
	"Excel":            "put d/~$f me; 1m; put d/A1 NEW; mv d/f d/B2.tmp; mv d/A1 d/f; del d/B2.tmp; 1m; del d/~$f",
	"LibreOffice":      "put d/.~lock.f# me; put d/lu1.tmp NEW; del d/lu1.tmp, put d/f NEW; del d/.~lock.f#",
	"vim":              "put d/.f.swp a; mv d/f d/f~; put d/f NEW; put d/.f.swp b; del d/f~; 1m; del d/.f.swp",
	"emacs":            "put d/.#f me; put d/#f# a; mv d/f d/f~; put d/f NEW; del d/#f#; del d/.#f; del d/f~",
}

func TestSaveIsOneChange(t *testing.T) {
	t.Parallel()
	for name, steps := range programs {
		for _, target := range []string{"d/f", "d", ""} {
			t.Run(name+" "+target, func(t *testing.T) {
				fx := savedThrice(t, steps)
				want := "modify d/f, modify d/f, modify d/f, revision 1"
				if got := fx.summarizeLog(target); got != want {
					t.Errorf("the log is %q, want %q", got, want)
				}
				fx.wantAfterUndo(target, "d/ d/f=3")
			})
		}
	}
}

func TestSaveHidesNoOtherFile(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("put f 1", "put f~ 0", "put g precious")
	fx.commitSteps(api.ThroughMount, "del f, put g 1; put f 2")
	if got := fx.summarizeLog(""); !strings.Contains(got, "modify g") {
		t.Errorf("the log is %q, and lacks that g was overwritten", got)
	}
}

// savedThrice returns a folder in which a program has changed d/f from 1 to 2, 3 and 4.
func savedThrice(t *testing.T, steps string) *fixture {
	fx := newFixture(t)
	fx.Commit("put d/f 1")
	for _, contents := range []string{"12", "23", "34"} {
		filler := strings.NewReplacer("OLD", contents[:1], "NEW", contents[1:])
		fx.commitSteps(api.ThroughMount, filler.Replace(steps))
	}
	return fx
}

func TestSaveIsListedWhenComplete(t *testing.T) {
	t.Parallel()
	for name, steps := range programs {
		for _, target := range []string{"d/f", "d", ""} {
			t.Run(name+" "+target, func(t *testing.T) {
				fx := savedThrice(t, steps)
				var listed []uint64
				page := api.LogRequest{Target: docs(target), Limit: 1}
				for range 3 {
					if e := fx.entries(page)[0]; e.Commit != nil {
						page.Before = e.Commit.Revision
					} else {
						page.Before = e.Version.Revision
					}
					listed = append(listed, page.Before)
				}
				for i, r := range listed {
					paths, _ := fx.list(api.ListRequest{Target: docs("d"), Rev: number(r)})
					others := slices.DeleteFunc(strings.Fields(paths), func(p string) bool {
						return saves.IsScratch(entry.Entry{Kind: entry.File}.At(entry.Location{Name: path.Base(p)}))
					})
					if !slices.Equal(others, []string{"d/f"}) {
						t.Errorf("the listed revision %d has %q", r, paths)
					}
					version := fx.entries(api.LogRequest{Target: docs("d/f"), Through: r})
					if len(version) != 4-i || version[0].Version.Revision != r {
						t.Errorf("revision %d is not version %d of the file", r, 4-i)
					}
					if _, changes := fx.show(target, number(r), 0); len(changes) != 1 || !strings.HasPrefix(changes[0], "modify d/f") {
						t.Errorf("revision %d is shown as %q", r, changes)
					}
				}
				undo := api.UndoRequest{Target: docs(target), Rev: new(api.Rev), DryRun: true}
				*undo.Rev = number(listed[0])
				res, err := fx.Undo(t.Context(), undo, func(api.RollbackChange) error { return nil })
				if err != nil || res.Undone != listed[0] {
					t.Errorf("undoing revision %d took back %d: %v", listed[0], res.Undone, err)
				}
				fx.wantAfterUndo(fmt.Sprintf("%s@%d", target, listed[0]), "d/ d/f=3")
			})
		}
	}
}

func TestTemporaryFilesAreNotListedAsDeleted(t *testing.T) {
	t.Parallel()
	for name, steps := range programs {
		t.Run(name, func(t *testing.T) {
			fx := savedThrice(t, steps)
			// These are real, although they are deleted during a save, and one is a copy of the saved file.
			fx.commitSteps(api.ThroughMount, "1m; put d/copy 4; 1m; put d/new.tmp 9; put d/f 5; del d/new.tmp; del d/copy")
			fx.commitSteps("", "put d/.g.swp a; del d/.g.swp")
			const want = "d/copy d/new.tmp"
			if got, _ := fx.list(api.ListRequest{Target: docs(""), Deleted: true, Recursive: true}); got != want {
				t.Errorf("the deleted files are %q, want %q", got, want)
			}
			for target, want := range map[string]string{"d": want, "d/.g.swp": "d/.g.swp"} {
				if got, _ := fx.list(api.ListRequest{Target: docs(target), Deleted: true}); got != want {
					t.Errorf("the deleted files in %s are %q, want %q", target, got, want)
				}
				var got []string
				request := api.UndeleteRequest{Target: docs(target), DryRun: true}
				_, err := fx.Undelete(t.Context(), request, func(x api.RollbackChange) error {
					got = append(got, x.Path)
					return nil
				})
				if err != nil || strings.Join(got, " ") != want {
					t.Errorf("undeleting %s recovers %q, want %q: %v", target, got, want, err)
				}
			}
			if got, _ := fx.list(api.ListRequest{Target: docs("d"), Deleted: true, Search: ".g."}); got != "d/.g.swp" {
				t.Errorf("a search for the swap file finds %q", got)
			}
		})
	}
}

func TestScratchFilesOfASyncedDirectory(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.commitSteps("", "put f 1; put .f.swp a; put f 2, put .f.swp b; del .f.swp")
	var revisions []uint64
	for _, steps := range []bool{false, true} {
		for _, e := range fx.entries(api.LogRequest{Target: docs(""), Steps: steps}) {
			revisions = append(revisions, e.Commit.Revision)
		}
	}
	if want := []uint64{3, 1, 4, 3, 2, 1}; !slices.Equal(revisions, want) {
		t.Errorf("the logs without and with steps have %v, want %v", revisions, want)
	}
	fx.wantAfterUndo("", "f=1")
}

// summarizeLog lists the changes to path, with one item for those of the first revision.
func (fx *fixture) summarizeLog(path string) string {
	var items []string
	for _, e := range fx.entries(api.LogRequest{Target: docs(path), Sample: 5}) {
		if e.Commit != nil && e.Commit.Revision > 1 {
			for _, c := range e.Commit.Sample {
				items = append(items, c.Action+" "+c.Path)
			}
		} else if e.Version != nil && e.Version.Revision > 1 {
			items = append(items, e.Version.Action+" "+e.Version.Path)
		} else {
			return strings.Join(append(items, "revision 1"), ", ")
		}
	}
	return strings.Join(items, ", ")
}
