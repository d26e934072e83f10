package access_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/drivetest"
)

// movedTrip is a household in which the directory trip has gone from Sam's own folder to the shared one.
type movedTrip struct {
	*testing.T
	server          *drivetest.Server
	mover, sam, kim *drivetest.Client
	moved           api.ArrangeResult
}

// forEachMover runs test for the two ways in which a move and its undo are committed.
func forEachMover(t *testing.T, test func(movedTrip)) {
	t.Parallel()
	for _, who := range []string{"owner", "person"} {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			s := drivetest.Start(t)
			m := movedTrip{T: t, server: s, mover: s.Owner(), sam: s.Person("sam"), kim: s.Person("kim")}
			if who == "person" {
				m.mover = m.sam
			}
			m.sam.Change("mkdir", "trip", object{"folder": "sam"})
			for _, name := range []string{"a", "b"} {
				m.sam.Change("save", "trip/"+name, object{"folder": "sam", "text": name})
			}
			m.moved = drivetest.Must[api.ArrangeResult](m.mover, "arrange", object{
				"action": "move", "folder": "sam", "items": []object{{"path": "trip"}}, "to": byPath(""),
			})
			s.Settle()
			test(m)
		})
	}
}

func (m movedTrip) undo(c *drivetest.Client, folder string, revision uint64, key string) api.UndoResult {
	m.Helper()
	request := object{"target": object{"folder": folder}, "rev": number(revision), "key": key}
	defer m.server.Settle()
	return drivetest.Must[struct{ Result api.UndoResult }](c, "undo", request).Result
}

func (m movedTrip) wantOwnFiles(want string) {
	m.Helper()
	request := object{"target": object{"folder": "sam"}, "recursive": true}
	var paths []string
	for _, e := range drivetest.Must[struct{ Items []api.ListEntry }](m.sam, "browse", request).Items {
		if e.Kind == "file" {
			paths = append(paths, e.Path)
		}
	}
	if got := strings.Join(paths, " "); got != want {
		m.Errorf("Sam's own files are %q, want %q", got, want)
	}
}

// past returns what c is told about the history of the shared folder.
func past(c *drivetest.Client) string {
	log := drivetest.Must[json.RawMessage](c, "log", object{"target": byPath(""), "sample": 10})
	return string(log) + string(drivetest.Must[json.RawMessage](c, "recent", object{}))
}

func TestUndoOfAMoveMakesTheFilesPrivateAgain(t *testing.T) {
	forEachMover(t, func(m movedTrip) {
		undone := m.undo(m.mover, m.moved.Folder, m.moved.Revision, "k")
		if undone.Tally.Files != 2 || undone.Skipped != 0 || !strings.HasSuffix(undone.Notice, "downloaded one") {
			m.Errorf("got %+v", undone)
		}
		m.wantOwnFiles("trip/a trip/b")
		m.kim.WantFiles("")
		if told := past(m.kim); strings.Contains(told, "trip") {
			m.Errorf("Kim is told %s", told)
		}

		m.undo(m.mover, undone.Folder, undone.Revision, "")
		late := m.undo(m.mover, m.moved.Folder, m.moved.Revision, "k")
		if late.Previous != undone.Previous || late.Revision != undone.Revision || late.Changes != undone.Changes || late.Skipped != 0 {
			m.Errorf("a repeat gets %+v, want %+v", late, undone)
		}
		m.wantOwnFiles("")
		m.kim.WantFiles("trip/ trip/a=a trip/b=b")

		m.undo(m.mover, m.moved.Folder, m.moved.Revision, "")
		m.wantOwnFiles("trip/a trip/b")
		m.kim.WantFiles("")
	})
}

func TestUndoOfAMoveLeavesWhatOthersHaveAdded(t *testing.T) {
	forEachMover(t, func(m movedTrip) {
		m.kim.Change("save", "trip/c", object{"text": "c"})
		if undone := m.undo(m.mover, m.moved.Folder, m.moved.Revision, ""); undone.Skipped != 1 {
			m.Errorf("got %+v, want the directory to be reported", undone)
		}
		m.wantOwnFiles("trip/a trip/b")
		m.kim.WantFiles("trip/ trip/c=c")
	})
}

func TestMoveIsOneChangeOnlyToThoseWhoHaveBothFolders(t *testing.T) {
	forEachMover(t, func(m movedTrip) {
		rows := drivetest.Must[api.RecentResult](m.sam, "recent", object{}).Items
		if len(rows) != 1 || rows[0].Move == nil || rows[0].Move.To != drivetest.Folder || rows[0].Count != 2 || rows[0].Path != "trip" {
			m.Errorf("Sam's recent changes are %+v", rows)
		}
		const named = `"from":"sam"`
		if told := past(m.kim); strings.Contains(told, `"move"`) {
			m.Errorf("Kim is told %s", told)
		}
		if told := past(m.server.Owner()); strings.Contains(told, named) != (m.mover != m.sam) {
			m.Errorf("the owner is told %s", told)
		}
		if told := past(m.sam); strings.Count(told, named) != 2 {
			m.Errorf("Sam is told %s", told)
		}

		if half := m.undo(m.kim, m.moved.Folder, m.moved.Revision, ""); half.Move != nil || half.Notice != "" {
			m.Errorf("Kim's undo gives %+v", half)
		}
		m.kim.WantFiles("")
		m.wantOwnFiles("")
	})
}
