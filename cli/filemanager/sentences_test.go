package filemanager

import "testing"

func TestSentences(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ printed, want string }{
		{"", ""},
		{LinkCopied, LinkCopied},
		{"  revert  plan\nundid revision 2\n", "  revert  plan\nUndid revision 2."},
		{"to reverse this: lockstep undo docs@3", "To reverse this: lockstep undo docs@3"},
		{"warning: this is\n  wrapped", "Warning: this is\n  wrapped"},
		{"docs:trip arrived", "docs:trip arrived."},
		{"nas serves it at https://example.org/", "nas serves it at https://example.org/"},
	} {
		if got := Sentences(tc.printed, "nas"); got != tc.want {
			t.Errorf("got %q, want %q", got, tc.want)
		}
	}
}
