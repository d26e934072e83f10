package folder

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// A row gets a revision as its base only where that says no more than its user has seen.
func TestBaseAfterAnOutcome(t *testing.T) {
	t.Parallel()
	made, older, none := meta.Base{Revision: 9}, meta.Base{Revision: 4}, meta.Base{}
	tests := []struct {
		name  string
		said  meta.ChangeOutcome
		taken bool
		want  meta.Base // of d/f
	}{
		{"as proposed", meta.ChangeOutcome{Proposed: "other", Kind: meta.Refused}, false, made},
		{"merged with what he has not seen", meta.ChangeOutcome{Proposed: "d/f", Kind: meta.Merged, Path: "d/f", Base: older}, false, older},
		{"the same, and history lacks what he has", meta.ChangeOutcome{Proposed: "d/f", Kind: meta.Merged, Path: "d/f"}, false, none},
		{"the same, and he has it from another path", meta.ChangeOutcome{Proposed: "d/f", Kind: meta.Merged, Path: "d/f", BasePath: "f", Base: older}, false, none},
		{"put beside", meta.ChangeOutcome{Proposed: "d/f", Kind: meta.Copied, Path: "d/g", Base: made}, false, none},
		{"its directory went elsewhere", meta.ChangeOutcome{Proposed: "d", Kind: meta.Followed, Path: "e", Base: made}, false, none},
		{"others had renamed its directory so", meta.ChangeOutcome{Proposed: "d", Kind: meta.Unchanged, Path: "d", Base: older}, false, none},
		{"its directory became one with theirs", meta.ChangeOutcome{Proposed: "d", Kind: meta.Merged, Path: "d", Base: made}, false, made},
		{"the same, and they have that name", meta.ChangeOutcome{Proposed: "d", Kind: meta.Merged, Path: "d", Base: made}, true, none},
		{"refused", meta.ChangeOutcome{Proposed: "d/f", Kind: meta.Refused}, false, none},
		{"its directory was refused", meta.ChangeOutcome{Proposed: "d", Kind: meta.Refused}, false, none},
	}
	for _, k := range tests {
		x := rebasing{base: made, taken: k.taken, special: map[id.Path]meta.ChangeOutcome{k.said.Proposed: k.said}}
		got, refused := x.baseOf("d/f")
		if wantRefused := k.said.Kind == meta.Refused && k.want == none; got != k.want || refused != wantRefused {
			t.Errorf("%s: base %v, refused %t; want %v, %t", k.name, got, refused, k.want, wantRefused)
		}
	}
}
