package filemanager

import "testing"

func TestSentence(t *testing.T) {
	t.Parallel()
	for message, want := range map[string]string{
		"":                         "",
		"docs:trip has not synced": "docs:trip has not synced.",
		"it is paused; run `lockstep resume`; try again": "It is paused. Try again.",
		"too few copies; add --yes to go on":             "Too few copies.",
		"a`b is gone":                                    "a`b is gone.",
	} {
		if got := Sentence(message); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
