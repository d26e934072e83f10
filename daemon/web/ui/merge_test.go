package ui

import (
	"strings"
	"testing"
)

func TestEditorKeepsLineEndings(t *testing.T) {
	t.Parallel()
	for draft, want := range map[string]string{
		"a\nold\n":             "a\nnew\n",
		"a\r\nold\r\nlast":     "a\r\nnew\r\nlast",
		"a\r\na\nold\r\nb\r\n": "a\r\na\nnew\r\nb\r\n",
	} {
		text, ok := editorText([]byte(draft))
		got := restoreLineEndings(strings.Replace(text, "old", "new", 1), []byte(draft))
		if !ok || string(got) != want {
			t.Errorf("editing %q gave %q, %v", draft, got, ok)
		}
	}
}

func TestEditorRefusesTextThatItWouldDamage(t *testing.T) {
	t.Parallel()
	for _, draft := range []string{"caf\xe9\n", "a\rb\n", strings.Repeat("x", maxEditBytes+1)} {
		if _, ok := editorText([]byte(draft)); ok {
			t.Errorf("%.20q is editable", draft)
		}
	}
}
