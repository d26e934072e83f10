package render

import (
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/control/reason"
)

// The codes are read from the source so that a new one cannot be overlooked.
func TestEveryCodeRenders(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "../reason/codes.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	codes := 0
	for node := range ast.Preorder(file) {
		lit, ok := node.(*ast.BasicLit)
		if !ok {
			continue
		}
		codes++
		for _, count := range []int{1, 2} {
			r := &reason.Reason{Code: reason.Code(strings.Trim(lit.Value, `"`)), Count: count, Detail: "detail"}
			if got := Text(r); !Known(r) || got == "" || strings.ContainsAny(got, "{}\n") {
				t.Errorf("code %s with count %d renders as %q", r.Code, count, got)
			}
		}
	}
	if codes != len(messages) {
		t.Errorf("found %d codes but %d messages", codes, len(messages))
	}
}

func TestText(t *testing.T) {
	queued := func(n int, nodes ...string) *reason.Reason {
		return &reason.Reason{Code: reason.ChangesQueued, Count: n, Cause: &reason.Reason{Code: reason.NodesOffline, Nodes: nodes}}
	}
	paused := &reason.Reason{Code: reason.FolderProblem, Cause: reason.New(reason.Paused)}
	for _, tt := range []struct {
		reason *reason.Reason
		want   string
	}{
		{nil, ""},
		{queued(2, "desktop"), `2 local changes are queued because "desktop" is offline`},
		{queued(1, "a", "b"), `1 local change is queued because "a" and "b" are offline`},
		{queued(1200, "a", "b", "c", "d", "e"), `1,200 local changes are queued because "a", "b", "c" and 2 more are offline`},
		{paused.InFolder("docs"), "docs: syncing is paused on this node; resume it with `lockstep folder resume docs`"},
		{&reason.Reason{Code: reason.Other, Detail: "{count}\nsecond line"}, "{count}; second line"},
		{reason.New("future_code"), "future_code"},
	} {
		if got := Text(tt.reason); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}
