package alerts

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// plan returns the changes for lines such as "put PATH TEXT" and "del PATH".
func (w *world) plan(lines []string) []entry.Change {
	return w.Plan(func(e *pathedit.Editor) {
		for _, line := range lines {
			words := strings.Fields(line)
			if words[0] == "del" {
				e.Remove(id.Path(words[1]))
				continue
			}
			content := entry.Content{Size: int64(len(words[2])), Hash: id.Sum([]byte(words[2]))}
			e.Put(id.Path(words[1]), entry.Entry{Kind: entry.File, Content: content, Attributes: entry.Attributes{Mode: 0o644}})
		}
	}).Changes
}

func (w *world) files() int {
	v := w.Machine.View()
	defer v.Close()
	totals, err := v.In(w.Folder).Totals()
	w.must(err)
	return int(totals.Files)
}

func TestFilesThatArriveDuringABurst(t *testing.T) {
	type step struct {
		author string
		lines  []string
	}
	by := func(author string) func(int, int, ...string) step {
		return func(from, to int, lines ...string) step { return step{author, each(from, to, lines...)} }
	}
	bob := by("bob") // a guest
	a := by("a")
	c := by("c")
	const (
		add  = "put d/# new"
		edit = "put d/# edit"
		lock = "put d/# encrypted"
		del  = "del d/#"
	)
	for _, tt := range []struct {
		name  string
		steps []step
		// count is 0 if there is no alert. Otherwise a rollback to the alert's revision leaves total files.
		count, total, revision int
	}{
		{"owner adds", []step{bob(0, 1, edit), a(40, 140, add), bob(0, 140, del)}, 140, 140, 3},
		{"only the new files go", []step{bob(0, 1, del), a(40, 140, add), bob(40, 140, del)}, 100, 139, 3},
		{"old files go first", []step{bob(0, 1, edit), a(40, 140, add), bob(0, 40, del), bob(40, 140, del)}, 140, 140, 3},
		{"owner keeps saving", []step{bob(0, 1, edit), a(40, 140, add), bob(0, 60, del), a(140, 141, add), bob(60, 140, del)}, 140, 140, 3},
		{"owner edits", []step{bob(0, 1, del), a(1, 40, edit), bob(1, 40, del)}, 39, 39, 3},
		{"owner edits a few", []step{bob(0, 15, del), a(15, 25, edit), bob(15, 40, del)}, 40, 40, 1},
		{"guest adds", []step{bob(0, 1, edit), bob(40, 140, add), bob(0, 140, del)}, 140, 140, 3},
		{"guest adds first", []step{bob(40, 140, add), bob(0, 40, del), bob(40, 140, del)}, 140, 140, 2},
		{"small folder", []step{a(5, 40, del), bob(0, 1, edit), bob(5, 105, add), bob(5, 105, del), bob(0, 5, del)}, 105, 105, 4},
		{"build", []step{bob(40, 140, add), bob(40, 140, del)}, 0, 0, 0},
		{"build and edit", []step{bob(0, 1, del), bob(40, 140, add), bob(1, 2, edit), bob(40, 140, del), bob(140, 240, add)}, 0, 0, 0},
		{"build while the owner saves", []step{bob(40, 140, add), a(0, 2, edit), bob(40, 140, del)}, 0, 0, 0},
		{"taking turns", slices.Repeat([]step{bob(0, 10, edit), a(0, 10, add)}, 4), 0, 0, 0},
		{"member rewrites new files", []step{a(0, 1, edit), c(40, 140, add), a(0, 140, lock)}, 140, 140, 3},
		{"member rewrites edited files", []step{a(0, 1, edit), c(1, 40, edit), a(0, 40, lock)}, 40, 40, 3},
		{"member rewrites its own files", []step{a(0, 1, edit), a(40, 140, add), a(0, 140, lock)}, 140, 140, 3},
		{"member replaces new files", []step{a(0, 1, edit), c(40, 140, add), a(0, 140, "put d/#.locked x"), a(0, 140, del)}, 140, 140, 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld(t)
			save := w.AddGuest("bob")
			fromC := meta.Envelope{Node: nodeC, Session: id.Session{3}, Lane: w.Folder}
			w.open()
			for _, s := range tt.steps {
				switch s.author {
				case "bob":
					save.Changes = w.plan(s.lines)
					w.DoInCluster(save)
					save.Save[0]++
				case "c":
					fromC.Sequence++
					w.Apply(fromC, command.CommitCmd{
						Folder: w.Folder, Origin: command.OriginEdit, Changes: w.plan(s.lines),
					})
				default:
					w.CommitNow(s.lines...)
				}
				w.must(w.service.scan(t.Context()))
			}
			// The owner's own edits may be a mass rewrite too.
			author := tt.steps[len(tt.steps)-1].author
			w.service.state.remove(func(x alert) bool { return tt.count > 0 && x.Cause.Nodes[0] != author })
			if tt.count == 0 {
				w.expect()
				return
			}
			w.expect(fmt.Sprintf("%d of the %d files that were in docs at revision %d,", tt.count, tt.total, tt.revision))
			w.rollback("", id.Revision(tt.revision))
			if got := w.files(); got != tt.total {
				t.Errorf("the rollback left %d files, want %d", got, tt.total)
			}
			w.expect("undone")
		})
	}
}

func TestBurstSavedWithOneSpan(t *testing.T) {
	w := newWorld(t)
	w.open()
	w.CommitNow(each(0, 15, "put d/# encrypted")...)
	w.expect()
	now := w.Now.Format(`"2006-01-02T15:04:05Z07:00"`)
	var saved burst
	w.must(json.Unmarshal(fmt.Appendf(nil, `{"base":1,"files":40,"start":%s,"last":%s,"rewritten":15}`, now, now), &saved))
	w.service.state.Cursors[w.Folder].Bursts[w.Self] = saved
	w.CommitNow(each(15, 30, "put d/# encrypted")...)
	w.expect("30 of the 40 files that were in docs at revision 1,")
}

func TestDeletionThroughAMount(t *testing.T) {
	const want = `"a" deleted or changed 40 of the 40 files that were in docs at revision 1, through a mount`
	for _, tt := range []struct {
		name, message, line string
		onAuthor            bool
		want                []string
	}{
		{"on another machine", api.ThroughMount, "del d/#", false, []string{want}},
		{"on the same machine", api.ThroughMount, "del d/#", true, []string{want}},
		{"own edits", api.ThroughMount, "put d/# edit", true, nil},
		{"in a synced directory", "", "del d/#", false, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld(t)
			w.open()
			if tt.onAuthor {
				w.service.opts.Self = w.Self
			}
			for _, line := range each(0, 40, tt.line) {
				w.Do(command.CommitCmd{
					Folder: w.Folder, Origin: command.OriginEdit, Message: tt.message, Changes: w.plan([]string{line}),
				})
			}
			w.expect(tt.want...)
			w.rollback("", 1)
			w.expectDecisions()
		})
	}
}
