package cli

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestTagsCommands(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	var req api.TagRequest
	api.OpTag.Handle(w.fake, func(_ context.Context, r api.TagRequest) (api.Tag, error) {
		req = r
		return api.Tag{Name: r.Name, Folder: "docs", Revision: 4, RevisionTime: commitTime}, nil
	})
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) {
		return []api.Folder{{Name: "docs", Subscribed: true}}, nil
	})
	api.OpTags.Handle(w.fake, func(_ context.Context, r api.TagsRequest) ([]api.Tag, error) {
		if r.Folder == "none" {
			return nil, nil
		}
		return []api.Tag{{Name: "v1", Folder: "docs", Revision: 4, Node: "a"}}, nil
	})
	if out := w.run(t, 0, "history", "tag", "v1"); !strings.HasPrefix(out, "docs@v1 is revision 4, committed ") || req.Target.Folder != "docs" || req.Rev.Kind != api.RevHead {
		t.Errorf("output %q, request %+v", out, req)
	}
	if w.run(t, 0, "history", "tag", "v1", "docs@yesterday 14:00"); req.Rev.Kind != api.RevTime {
		t.Errorf("unexpected request %+v", req)
	}
	if out := w.run(t, 0, "history", "tag", "--delete", "v1", "docs"); out != "deleted tag docs@v1 (revision 4)\n" || !req.Remove {
		t.Errorf("output %q, request %+v", out, req)
	}
	for _, args := range [][]string{{"12"}, {"head"}, {"head~1"}, {"2h ago", "docs"}, {"monday"}, {"V1"}, {"--delete", "v1", "docs@3"}, {}} {
		w.run(t, 2, append([]string{"history", "tag"}, args...)...)
	}
	if out := w.run(t, 0, "history", "tags"); !strings.Contains(out, "docs@v1") {
		t.Errorf("%q", out)
	}
	if out := w.run(t, 0, "history", "tags", "none"); out != "" || !strings.Contains(w.err.String(), "no tags") {
		t.Errorf("%q", out)
	}
	var list []api.Tag
	if err := json.Unmarshal([]byte(w.run(t, 0, "history", "tags", "docs:", "--json")), &list); err != nil || len(list) != 1 {
		t.Errorf("%v, %v", list, err)
	}
	w.run(t, 2, "history", "tags", "Not/a/name")
}

func TestCheckTag(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 11, 23, 10, 30, 0, 0, time.UTC)
	for _, s := range []string{"head", "head~2", "12", "now", "today", "yesterday", "noon", "monday", "sun", "3pm", "2026-11-23", "2h ago", "", "Big", "a b", "-x", "14:00"} {
		if err := checkTag(s, now); api.CodeOf(err) != api.CodeUsage {
			t.Errorf("tag %q: %v, want a refusal", s, err)
		}
	}
	for _, s := range []string{"v1.0", "before-the-move", "2026", "2026-11", "headline", "may"} {
		if err := checkTag(s, now); (err != nil) != (s == "2026") {
			t.Errorf("tag %q: %v", s, err)
		}
	}
}
