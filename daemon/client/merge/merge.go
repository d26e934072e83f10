// Package merge combines the two versions of a conflicted text file. It is a client of the API,
// for the CLI and the web interface.
package merge

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/diff3"
)

// State says whether the versions of a conflict can be merged.
type State string

// The states of a Draft.
const (
	// Clean means that the edits do not overlap.
	Clean State = "clean"
	// Overlapping means that the user has to choose between some lines.
	Overlapping State = "overlapping"
	// Unavailable means that the conflict is closed, or that a side is not readable text.
	Unavailable State = "unavailable"
)

// Draft is a proposed merge. Its texts are nil if State is Unavailable.
type Draft struct {
	State State
	// Note says why State is Unavailable, or else why HasBase is false.
	Note string
	// HasBase is false if Base is unknown. Text then marks every difference between the sides.
	HasBase              bool
	Base, Current, Other []byte
	// Text is the merge, with conflict markers if State is Overlapping.
	Text []byte
}

// Load reads the versions of d and merges them. It fails only if ctx ends; the Draft explains any
// other obstacle.
func Load(ctx context.Context, svc api.Service, d api.ConflictDetail) (Draft, error) {
	draft := load(ctx, svc, d)
	return draft, ctx.Err()
}

func load(ctx context.Context, svc api.Service, d api.ConflictDetail) Draft {
	if d.State != "open" {
		return Draft{State: Unavailable, Note: "the conflict is already resolved"}
	}
	var labels diff3.Labels
	labels.Ours, labels.Theirs = Authors(d)
	current, err := read(ctx, svc, d.Folder, d.Current)
	if err != nil {
		return Draft{State: Unavailable, Note: fmt.Sprintf("the version from %s %v", labels.Ours, err)}
	}
	other, err := read(ctx, svc, d.Folder, d.Other)
	if err != nil {
		return Draft{State: Unavailable, Note: fmt.Sprintf("the version from %s %v", labels.Theirs, err)}
	}
	draft := Draft{State: Overlapping, Current: current, Other: other}
	var clean bool
	draft.Base, err = read(ctx, svc, d.Folder, d.Base)
	if err != nil {
		draft.Note = fmt.Sprintf("the version that both started from %v", err)
		if d.Kind == "create/create" {
			draft.Note = "both machines created this file"
		}
		draft.Text, clean = diff3.MarkDifferences(current, other, labels)
	} else {
		draft.HasBase = true
		draft.Text, clean = diff3.Mark(draft.Base, current, other, labels)
	}
	if clean {
		draft.State = Clean
	}
	return draft
}

// read returns the text of a side. An error completes a sentence about that version.
func read(ctx context.Context, svc api.Service, folder string, side *api.ConflictSide) ([]byte, error) {
	switch {
	case side == nil:
		return nil, errors.New("is missing")
	case side.Kind != "file":
		return nil, fmt.Errorf("is a %s", side.Kind)
	case side.Size > diff3.MaxSize:
		return nil, fmt.Errorf("is larger than %d MB", diff3.MaxSize>>20)
	}
	path, err := api.DecodePath(side.Path, side.PathB64)
	if err != nil {
		return nil, fmt.Errorf("cannot be read: %w", err)
	}
	request := api.CatRequest{
		Target: api.Target{Folder: folder, Rel: api.RawPath(path)},
		Rev:    api.Rev{Kind: api.RevNumber, Number: side.Revision, Text: fmt.Sprint(side.Revision)},
	}
	var text bytes.Buffer
	if err := api.OpCat.Call(ctx, svc, request, func(api.CatInfo) io.Writer { return &text }); err != nil {
		return nil, fmt.Errorf("cannot be read: %w", err)
	}
	if bytes.IndexByte(text.Bytes(), 0) >= 0 {
		return nil, errors.New("is not text")
	}
	return text.Bytes(), nil
}

// Request returns the request that resolves a conflict with text, which the caller uploads. It fails
// if any machine has changed either version after the revision seen.
func Request(conflict api.ConflictRequest, seen uint64, text []byte) api.ResolveRequest {
	return api.ResolveRequest{
		ConflictRequest: conflict, Keep: api.KeepWith, IfUnchangedSince: seen, Strict: true,
		With: &api.WithFile{Size: int64(len(text)), Mode: 0o644, MTime: time.Now().UnixNano()},
	}
}

// Machine returns what to call a node when describing d: its name, or "this machine".
func Machine(d api.ConflictDetail, node string) string {
	if node == d.ThisMachine {
		return "this machine"
	}
	return d.Titles.Of(node)
}

// Authors names the machines that last changed the current and the other version. The names
// always differ.
func Authors(d api.ConflictDetail) (current, other string) {
	current = Machine(d, d.WinnerNode)
	if d.Current != nil {
		current = Machine(d, d.Current.Node)
	}
	other = Machine(d, d.LoserNode)
	if d.Other != nil {
		other = Machine(d, d.Other.Node)
	}
	if current == other {
		return current + " (file)", other + " (copy)"
	}
	return current, other
}
