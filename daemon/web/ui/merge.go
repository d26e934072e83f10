package ui

import (
	"bytes"
	"context"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/client/merge"
	"github.com/lockstep-sync/lockstep/internal/diff3"
)

// maxEditBytes limits the text in the merge editor.
const maxEditBytes = 1 << 20

type conflictDraft struct {
	Conflict      api.ConflictDetail `json:"conflict"`
	CurrentAuthor string             `json:"current_author" doc:"A person with their device, a machine's name, or \"this machine\"."`
	OtherAuthor   string             `json:"other_author"`
	State         merge.State        `json:"state" enum:"clean,overlapping,unavailable"`
	Note          string             `json:"note" doc:"Why the merge is unavailable or has no base."`
	HasBase       bool               `json:"has_base"`
	Text          *string            `json:"text" doc:"The merge, with LF line endings and conflict markers. Null unless it is UTF-8 of at most 1 MiB."`
}

type mergeRequest struct {
	api.ConflictRequest
	IfUnchangedSince uint64  `json:"if_unchanged_since" required:"true" minimum:"1" doc:"The draft's conflict.revision. Any later change of either version fails the request."`
	Text             *string `json:"text,omitempty" doc:"The edited draft, at most 1 MiB. It gets the file's line endings. Without it, the merge must be clean."`
}

func (h filesAPI) loadDraft(ctx context.Context, r api.ConflictRequest) (api.ConflictDetail, merge.Draft, error) {
	d, err := api.OpConflictShow.Call(ctx, h.node, r)
	if err != nil {
		return d, merge.Draft{}, err
	}
	draft, err := merge.Load(ctx, h.versions(), d)
	return d, draft, err
}

// versions returns a service whose api.OpCat reads what the caller may see. A session does not offer that operation.
func (h filesAPI) versions() api.Service {
	service := api.Handlers{}
	api.OpCat.Handle(service, func(ctx context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
		file, err := h.open(ctx, fileVersion{Target: r.Target, Rev: r.Rev})
		if err != nil {
			return err
		}
		return h.copyRange(ctx, start(api.CatInfo{Size: file.size}), file, 0, file.size)
	})
	return service
}

func (h filesAPI) draft(ctx context.Context, r api.ConflictRequest) (conflictDraft, error) {
	d, draft, err := h.loadDraft(ctx, r)
	if err != nil {
		return conflictDraft{}, err
	}
	out := conflictDraft{Conflict: d, State: draft.State, Note: draft.Note, HasBase: draft.HasBase}
	out.CurrentAuthor, out.OtherAuthor = merge.Authors(d)
	if text, ok := editorText(draft.Text); ok && draft.State != merge.Unavailable {
		out.Text = &text
	}
	return out, nil
}

func (h filesAPI) merge(ctx context.Context, r mergeRequest) (api.ResolveResult, error) {
	if r.Text != nil && len(*r.Text) > maxEditBytes {
		return api.ResolveResult{}, api.Errorf(api.CodeUsage, "the text is larger than 1 MB").WithHint("shorten it, or keep both files")
	}
	_, draft, err := h.loadDraft(ctx, r.ConflictRequest)
	if err != nil {
		return api.ResolveResult{}, err
	}
	text := draft.Text
	switch {
	case draft.State == merge.Unavailable:
		return api.ResolveResult{}, api.Failf("cannot merge %s: %s", r.ID(), draft.Note)
	case r.Text != nil:
		text = restoreLineEndings(*r.Text, draft.Text)
	case draft.State == merge.Overlapping:
		return api.ResolveResult{}, api.Failf("cannot merge %s: the edits overlap", r.ID())
	}
	return api.OpConflictResolve.Call(ctx, h.node, merge.Request(r.ConflictRequest, r.IfUnchangedSince, text), bytes.NewReader(text))
}

// editorText returns a draft as a browser's text area holds it. It returns false if the draft is
// too large, or would not survive that: text areas also turn a lone CR into LF.
func editorText(draft []byte) (string, bool) {
	if len(draft) > maxEditBytes || !utf8.Valid(draft) {
		return "", false
	}
	text := strings.ReplaceAll(string(draft), "\r\n", "\n")
	return text, !strings.Contains(text, "\r")
}

// restoreLineEndings gives each edited line the ending that it had in the draft, and new lines
// the draft's usual one.
func restoreLineEndings(edited string, draft []byte) []byte {
	endings := map[string][]string{}
	for line := range strings.Lines(string(draft)) {
		if body, ending := cutLineEnding(line); ending != "" {
			endings[body] = append(endings[body], ending)
		}
	}
	usual := diff3.LineEnding(draft)
	var out []byte
	for line := range strings.Lines(edited) {
		body, ending := cutLineEnding(line)
		switch known := endings[body]; {
		case ending == "":
		case len(known) > 0:
			ending = known[0]
			endings[body] = known[1:]
		default:
			ending = usual
		}
		out = append(out, body+ending...)
	}
	return out
}

func cutLineEnding(line string) (body, ending string) {
	for _, ending := range []string{"\r\n", "\n"} {
		if body, ok := strings.CutSuffix(line, ending); ok {
			return body, ending
		}
	}
	return line, ""
}
