package access_test

import (
	"net/http"
	"reflect"
	"sync"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/drivetest"
)

type object = drivetest.Object

// forOwnerAndPerson runs a test for the two ways in which a browser's request is committed. other is someone else.
func forOwnerAndPerson(t *testing.T, test func(t *testing.T, s *drivetest.Server, c, other *drivetest.Client)) {
	t.Parallel()
	for _, who := range []string{"owner", "person"} {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			s := drivetest.Start(t)
			c := s.Owner()
			if who == "person" {
				c = s.Person("sam")
			}
			test(t, s, c, s.Person("kim"))
		})
	}
}

func byID(id string) object { return object{"folder": drivetest.Folder, "entry": id} }

func byPath(p string) object { return object{"folder": drivetest.Folder, "rel": p} }

func number(r uint64) object { return object{"kind": "number", "number": r} }

// rewound has what the answers of undo, undelete and rollback share.
type rewound struct {
	Result struct {
		Previous, Revision, Changes, Skipped uint64
		Tally                                api.Tally
	}
}

// atOnce sends a request three times at once, and returns the answer that all of them must get.
func atOnce[Result any](t *testing.T, c *drivetest.Client, operation string, request object) Result {
	t.Helper()
	var answers [3]Result
	var failures [3]error
	var senders sync.WaitGroup
	for i := range answers {
		senders.Go(func() { answers[i], failures[i] = drivetest.Call[Result](c, operation, request) })
	}
	senders.Wait()
	for i, answer := range answers {
		if failures[i] != nil || !reflect.DeepEqual(answer, answers[0]) {
			t.Fatalf("%s %v: got %+v, %v; the first answer was %+v", operation, request, answer, failures[i], answers[0])
		}
	}
	return answers[0]
}

func TestRepeatedChangeGetsTheFirstAnswer(t *testing.T) {
	forOwnerAndPerson(t, func(t *testing.T, s *drivetest.Server, c, other *drivetest.Client) {
		var requests []object
		var answers []drivetest.Changed
		do := func(action, path string, more object) drivetest.Changed {
			requests = append(requests, drivetest.ChangeRequest(action, path, more))
			answers = append(answers, atOnce[drivetest.Changed](t, c, "change", requests[len(requests)-1]))
			return answers[len(answers)-1]
		}
		do("mkdir", "d", object{"key": "1"})
		created := do("save", "a", object{"key": "2", "text": "one"})
		if saved := do("save", "a", object{"key": "3", "text": "two", "base": created.Version}); saved.Conflict {
			t.Error("a save conflicts with its own repeat")
		}
		stale := do("save", "a", object{"key": "4", "text": "stale", "base": created.Version})
		if !stale.Conflict || stale.Path == "a" {
			t.Errorf("a stale save gives %+v", stale)
		}
		do("remove", stale.Path, object{"key": "5"})
		do("rename", "d/b", object{"key": "6", "from": "a"})
		do("remove", "d/b", object{"key": "7"})
		other.Change("save", "d/b", object{"key": "7", "text": "kim's"})

		s.Restart()
		for i, request := range requests {
			got := drivetest.Must[drivetest.Changed](c, "change", request)
			got.Path = answers[i].Path // It is the current one.
			if got != answers[i] {
				t.Errorf("%v: got %+v, and at first %+v", request, got, answers[i])
			}
		}
		c.WantFiles("d/ d/b=kim's")
	})
}

func TestRepeatedRewindTakesEffectOnce(t *testing.T) {
	forOwnerAndPerson(t, func(t *testing.T, s *drivetest.Server, c, other *drivetest.Client) {
		created := c.Change("save", "a", object{"text": "one"})
		c.Change("save", "a", object{"text": "two", "base": created.Version})
		requests := map[string]object{}
		answers := map[string]rewound{}
		do := func(operation string, request object) {
			requests[operation] = request
			request["key"] = "same"
			answers[operation] = atOnce[rewound](t, c, operation, request)
			c.WantFiles("a=one")
		}
		do("rollback", object{"target": byPath("a"), "rev": number(created.Revision)})
		removed := c.Change("remove", "a", object{"key": "same"})
		do("undo", object{"target": byPath(""), "rev": number(removed.Revision)})
		c.Change("remove", "a", nil)
		do("undelete", object{"target": byPath("a")})
		other.Change("remove", "a", nil)

		s.Restart()
		for operation, request := range requests {
			if got := drivetest.Must[rewound](c, operation, request); !reflect.DeepEqual(got, answers[operation]) {
				t.Errorf("%s: got %+v, and at first %+v", operation, got, answers[operation])
			}
		}
		c.WantFiles("")
	})
}

func TestRepeatedUndoStillSaysWhatItLeftDeleted(t *testing.T) {
	forOwnerAndPerson(t, func(t *testing.T, _ *drivetest.Server, c, other *drivetest.Client) {
		c.Change("mkdir", "d", nil)
		c.Change("save", "d/a", object{"text": "a"})
		c.Change("save", "d/b", object{"text": "b"})
		removed := c.Change("remove", "d", nil)
		other.Change("mkdir", "d", nil)
		other.Change("save", "d/b", object{"text": "kim's"})
		undone := atOnce[rewound](t, c, "undo", object{"key": "k", "target": byPath(""), "rev": number(removed.Revision)})
		if undone.Result.Skipped != 1 {
			t.Errorf("got %+v, want one file left alone", undone)
		}
		c.WantFiles("d/ d/a=a d/b=kim's")
	})
}

func TestEditorFollowsRenames(t *testing.T) {
	forOwnerAndPerson(t, func(t *testing.T, _ *drivetest.Server, c, other *drivetest.Client) {
		dir := c.Change("mkdir", "old", nil)
		opened := c.Change("save", "old/a", object{"text": "one"})
		other.Change("rename", "new", object{"from": "old"})
		other.Change("rename", "new/b", object{"from": "new/a"})
		saved := c.Change("save", "old/a", object{"text": "two", "base": opened.Version})
		if saved.Conflict || saved.Path != "new/b" {
			t.Errorf("got %+v", saved)
		}
		c.Change("mkdir", "sub", object{"in": dir.ID})
		c.WantFiles("new/ new/sub/ new/b=two")

		type listing struct{ Directory string }
		if got := drivetest.Must[listing](c, "browse", object{"target": byID(dir.ID)}); got.Directory != dir.ID {
			t.Errorf("the listing is of %q, want %q", got.Directory, dir.ID)
		}
		if text := c.Read(object{"target": byID(opened.ID), "rev": number(opened.Revision)}); text != "one" {
			t.Errorf("the first version has %q", text)
		}
		drivetest.Must[object](c, "log", object{"target": byID(opened.ID)})
		drivetest.Must[object](c, "show", object{"target": byID(opened.ID), "rev": number(opened.Revision)})
		drivetest.Must[object](c, "zip-link", object{"target": byID(dir.ID)})
		if link := drivetest.Must[api.ShareLink](c, "share/link", object{"target": byID(opened.ID)}); link.Path != "new/b" {
			t.Errorf("the link is to %q", link.Path)
		}

		other.Change("remove", "new/b", nil)
		saved = c.Change("save", "old/a", object{"text": "three", "base": saved.Version})
		c.WantFiles("new/ new/sub/ new/b=three")

		other.Change("remove", "new", nil)
		other.Change("mkdir", "new", nil)
		for _, request := range []object{
			drivetest.ChangeRequest("save", "new/b", object{"text": "four", "base": saved.Version}),
			drivetest.ChangeRequest("mkdir", "sub", object{"in": dir.ID}),
		} {
			if _, err := drivetest.Call[object](c, "change", request); !drivetest.IsGone(err) {
				t.Errorf("%v: got the error %v", request, err)
			}
		}
		if _, err := drivetest.Call[object](c, "browse", object{"target": byID(dir.ID)}); !drivetest.IsGone(err) {
			t.Errorf("the listing of a deleted directory gives the error %v", err)
		}
		c.WantFiles("new/")
	})
}

func TestFilesComeBackInTheirRenamedDirectory(t *testing.T) {
	forOwnerAndPerson(t, func(t *testing.T, _ *drivetest.Server, c, other *drivetest.Client) {
		c.Change("mkdir", "old", nil)
		sub := c.Change("mkdir", "old/sub", nil)
		c.Change("save", "old/sub/x", object{"text": "x"})
		first := map[string]drivetest.Changed{}
		for _, name := range []string{"a", "b", "c", "d", "e"} {
			first[name] = c.Change("save", "old/"+name, object{"text": "1"})
			c.Change("save", "old/"+name, object{"text": "2", "base": first[name].Version})
		}
		for _, name := range []string{"sub", "c", "d", "e"} {
			c.Change("remove", "old/"+name, nil)
		}
		other.Change("rename", "new", object{"from": "old"})

		drivetest.Must[rewound](c, "rollback", object{"target": byID(first["a"].ID), "rev": number(first["a"].Revision)})
		drivetest.Must[rewound](c, "rollback", object{"target": byPath("new/b"), "rev": number(first["b"].Revision)})
		drivetest.Must[rewound](c, "rollback", object{"target": byID(first["c"].ID), "rev": number(first["c"].Revision)})
		drivetest.Must[rewound](c, "undelete", object{"target": byPath("old/d")})
		drivetest.Must[rewound](c, "undelete", object{"target": byID(sub.ID)})
		c.WantFiles("new/ new/sub/ new/sub/x=x new/a=1 new/b=1 new/c=1 new/d=2")

		log := drivetest.Must[struct{ Items []api.LogEntry }](c, "log", object{"target": byPath("new/d")})
		if len(log.Items) != 4 {
			t.Errorf("a file that was saved twice, deleted and recovered has %d versions", len(log.Items))
		}

		deleted := drivetest.Must[struct{ Items []api.ListEntry }](c, "browse",
			object{"target": byPath(""), "deleted": true, "recursive": true})
		if len(deleted.Items) != 1 || deleted.Items[0].ID != first["e"].ID {
			t.Errorf("the deleted files are %+v", deleted.Items)
		}

		// Another file has taken the path that the deleted one had.
		other.Change("mkdir", "old", nil)
		other.Change("save", "old/e", object{"text": "kim's"})
		drivetest.Must[rewound](c, "undelete", object{"target": byID(first["e"].ID)})
		c.WantFiles("new/ new/sub/ new/sub/x=x new/a=1 new/b=1 new/c=1 new/d=2 new/e=2 old/ old/e=kim's")
	})
}

func TestRestoreByIDIgnoresWhatHadThePathBefore(t *testing.T) {
	forOwnerAndPerson(t, func(t *testing.T, _ *drivetest.Server, c, other *drivetest.Client) {
		c.Change("save", "b", object{"text": "other"})
		first := c.Change("save", "a", object{"text": "1"})
		c.Change("save", "a", object{"text": "2", "base": first.Version})
		other.Change("remove", "b", nil)
		other.Change("rename", "b", object{"from": "a"})
		drivetest.Must[rewound](c, "rollback", object{"target": byID(first.ID), "rev": number(first.Revision)})
		c.WantFiles("b=1")
	})
}

func TestLoginNamesOnlyWhatItSees(t *testing.T) {
	t.Parallel()
	s := drivetest.Start(t)
	owner := s.Owner()
	owner.Change("mkdir", "pub", nil)
	inside := owner.Change("mkdir", "pub/old", nil)
	outside := owner.Change("mkdir", "pub-private", nil)
	secret := owner.Change("save", "pub-private/secret", object{"text": "secret"})
	login := s.Login("guest", "pub")
	opened := login.Change("save", "a", object{"in": inside.ID, "text": "one"})
	owner.Change("rename", "pub/new", object{"from": "pub/old"})
	if saved := login.Change("save", "old/a", object{"text": "two", "base": opened.Version}); saved.Path != "new/a" {
		t.Errorf("got %+v", saved)
	}
	page := drivetest.Must[struct {
		Directory string
		Items     []api.ListEntry
	}](login, "browse", object{"target": byID(inside.ID)})
	if page.Directory != inside.ID || len(page.Items) != 1 || page.Items[0].ID != opened.ID {
		t.Errorf("got the listing %+v", page)
	}

	refusals := func(id string) (all []error) {
		for operation, request := range map[string]object{
			"browse": {"target": byID(id)}, "link": {"target": byID(id)}, "zip-link": {"target": byID(id)},
			"change": drivetest.ChangeRequest("mkdir", "x", object{"in": id}),
		} {
			_, err := drivetest.Call[object](login, operation, request)
			all = append(all, err)
		}
		return all
	}
	unknown := refusals("0123456789abcdef0123456789abcdef")[0]
	for _, id := range []string{outside.ID, secret.ID, "00000000000000000000000000000000", "nonsense"} {
		for _, err := range refusals(id) {
			if !drivetest.IsGone(err) || err.Error() != unknown.Error() {
				t.Errorf("%s: got the error %v, and for an unknown ID %v", id, err, unknown)
			}
		}
	}
	request := api.ListRequest{Target: api.Target{Folder: drivetest.Folder, Entry: inside.ID}}
	if _, err := api.OpList.Call(t.Context(), s.API, request); api.CodeOf(err) != api.CodeUsage {
		t.Errorf("an operation that goes by paths gives the error %v", err)
	}
}

const composed, decomposed = "caf\u00e9", "cafe\u0301"

func TestBothUnicodeFormsAreOneName(t *testing.T) {
	forOwnerAndPerson(t, func(t *testing.T, _ *drivetest.Server, c, _ *drivetest.Client) {
		c.Change("mkdir", composed, nil)
		c.Change("save", decomposed+"/a", object{"text": "a"})
		for _, request := range []object{
			drivetest.ChangeRequest("mkdir", decomposed, nil),
			drivetest.ChangeRequest("save", decomposed, nil),
			drivetest.ChangeRequest("rename", decomposed, object{"from": composed + "/a"}),
		} {
			if _, err := drivetest.Call[object](c, "change", request); api.DriveCode(err) != "drive_exists" {
				t.Errorf("%v: got the error %v", request, err)
			}
		}
		c.Change("rename", decomposed, object{"from": composed})
		c.WantFiles(decomposed + "/ " + decomposed + "/a=a")
	})
}

// An app would delete a file that it has sent, if the next listing had that under another name.
func TestOnlyAppsTellUnicodeFormsApart(t *testing.T) {
	t.Parallel()
	s := drivetest.Start(t)
	sam, login := s.Person("sam"), s.Login("guest", "")
	sam.Change("save", composed, object{"text": "one"})
	if status, _ := login.DAV(http.MethodPut, decomposed, "two"); status != http.StatusNoContent {
		t.Errorf("a login's PUT gives status %d", status)
	}
	if _, text := login.DAV(http.MethodGet, decomposed, ""); text != "two" {
		t.Errorf("a login reads %q", text)
	}
	sam.WantFiles(composed + "=two")
	app := s.App("sam")
	if status, _ := app.DAV(http.MethodPut, "docs/"+decomposed, "three"); status != http.StatusCreated {
		t.Errorf("an app's PUT gives status %d", status)
	}
	sam.WantFiles(decomposed + "=three " + composed + "=two")
}
