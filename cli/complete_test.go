package cli

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestCompletion(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) {
		return []api.Folder{{Name: "docs"}, {Name: "photos"}}, nil
	})
	api.OpNodes.Handle(w.fake, func(context.Context, api.NodesRequest) ([]api.ClusterMember, error) {
		return []api.ClusterMember{{Name: "desk"}}, nil
	})
	api.OpConflicts.Handle(w.fake, func(_ context.Context, _ api.ConflictsRequest, emit func(api.Conflict) error) error {
		for range 2 * maxCompletions {
			if err := emit(api.Conflict{ID: "docs#7", Path: "a\nb"}); err != nil {
				return err
			}
		}
		return nil
	})
	const noFiles, files, dirs, more = ":4", ":0", ":16", ":2"
	check := func(line string, want ...string) {
		t.Helper()
		args := strings.Split(line, " ")
		out := strings.Split(strings.TrimSpace(w.run(t, 0, append([]string{"__complete"}, args...)...)), "\n")
		if strings.Join(out, "|") != strings.Join(want, "|") {
			t.Errorf("%q: got %q, want %q", line, out, want)
		}
	}
	for line, want := range map[string][]string{
		"folder rm ":           {"docs", "photos", noFiles},
		"folder rm p":          {"photos", noFiles},
		"folder rm docs ":      {noFiles},
		"wait d":               {"docs", noFiles},
		"conflicts --folder d": {"docs", noFiles},
		"log ":                 {files},
		"log do":               {"docs", more},
		"log zz":               {files},
		"log ./d":              {files},
		"history cat docs:a":   {files},
		"rollback ph":          {"photos", more},
		"up ":                  {dirs},
		"folder add ":          {dirs},
		"up --name ":           {"docs", "photos", noFiles},
		"machine init --name ": {noFiles},
		"up --prefer ":         {"cluster", "mine", "both", noFiles},
		"invite --role ":       {"auto", "voter", "learner", noFiles},
		"machine join ":        {noFiles},
		"status --home ":       {dirs},
	} {
		check(line, want...)
	}
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) {
		return []api.Folder{{Name: "docs", Path: "/w/d", HeadRevision: 12}, {Name: "photos", Path: "/p", HeadRevision: 1}, {Name: "away"}}, nil
	})
	api.OpTags.Handle(w.fake, func(_ context.Context, r api.TagsRequest) ([]api.Tag, error) {
		all := []api.Tag{{Name: "v1", Folder: "docs", Revision: 3}, {Name: "w", Folder: "docs", Revision: 4}}
		if r.Folder == "photos" {
			return nil, nil
		}
		return all, nil
	})
	api.OpFolderSet.Handle(w.fake, func(_ context.Context, r api.FolderSetRequest) (api.FolderSettings, error) {
		if r.Name != "docs" || len(r.Set) > 0 {
			return api.FolderSettings{}, errors.New("no such folder")
		}
		return api.FolderSettings{Settings: []api.FolderSetting{{Key: "conflicts", Values: "copy|history"}, {Key: "only", Values: "PATTERN,..."}}}, nil
	})
	const moreOnly = ":6"
	v1, w4 := "\trevision 3, committed "+output.Time(time.Time{}), "\trevision 4, committed "+output.Time(time.Time{})
	for line, want := range map[string][]string{
		"rollback docs@":               {"docs@v1" + v1, "docs@w" + w4, "docs@head\trevision 12", "docs@head~1\trevision 11", noFiles},
		"rollback docs@v":              {"docs@v1" + v1, noFiles},
		"history cat docs:a/b@v":       {"docs:a/b@v1" + v1, noFiles},
		"history cat d/x@y.txt@w":      {"d/x@y.txt@w" + w4, noFiles},
		"restore /p/a@":                {"/p/a@head\trevision 1", noFiles},
		"history diff docs@v1 docs@w":  {"docs@w" + w4, noFiles},
		"history show ":                {"docs", "photos", "away", moreOnly},
		"history show docs@head~":      {"docs@head~1\trevision 11", noFiles},
		"history show none@":           {noFiles},
		"history cat /elsewhere@":      {noFiles},
		"history tag ":                 {noFiles},
		"history tag --delete ":        {"v1\tdocs revision 3", "w\tdocs revision 4", noFiles},
		"history tag new d":            {"docs", moreOnly},
		"history tag new docs@v":       {"docs@v1" + v1, noFiles},
		"history tags p":               {"photos", noFiles},
		"folder set docs ":             {"conflicts=\tcopy|history", "only=\tPATTERN,...", moreOnly},
		"folder set docs only=a c":     {"conflicts=\tcopy|history", moreOnly},
		"folder set docs conflicts=":   {"conflicts=copy", "conflicts=history", noFiles},
		"folder set docs conflicts=h":  {"conflicts=history", noFiles},
		"folder set docs only=":        {noFiles},
		"folder set none ":             {moreOnly},
		"machine rm ":                  {"desk", noFiles},
		"machine promote d":            {"desk", noFiles},
		"machine set d":                {"desk", noFiles},
		"machine set desk vote=a":      {"vote=always", "vote=auto", noFiles},
		"machine set desk vote=auto ":  {"address=", "server=", ":6"},
		"machine demote x":             {noFiles},
		"machine transfer-leadership ": {"desk", noFiles},
	} {
		check(line, want...)
	}
	a := newApp(w.Deps)
	if words, _ := a.complete.fromDaemon("", nodeNames); len(words) != 1 || words[0] != "desk" {
		t.Errorf("nodes: %q", words)
	}
	if words, _ := a.complete.fromDaemon("docs#", conflictIDs); len(words) != maxCompletions || words[0] != "docs#7\ta\\nb" {
		t.Errorf("conflicts: %d words, the first %q", len(words), words[0])
	}
	// Without a daemon, completion suggests nothing and reports no error.
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) { return nil, errors.New("not running") })
	check("folder rm ", noFiles)
	check("log do", files)
	check("history cat docs@", noFiles)
}

// The bash script must treat PATH@REV as one word.
func TestBashCompletionScript(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	for _, args := range [][]string{{"completion", "bash"}, {"completion", "bash", "--no-descriptions"}} {
		s := w.run(t, 0, args...)
		if !strings.Contains(s, "_init_completion -n =:@ ||") || strings.Contains(s, "_init_completion -n =: ") || !strings.Contains(s, `special_char "$cur" @`) {
			t.Errorf("%q: the script was not patched to handle @", args)
		}
	}
}
