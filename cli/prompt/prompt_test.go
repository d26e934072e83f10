package prompt

import (
	"os"
	"strings"
	"testing"
)

func TestEndOfInputEndsTheQuestionsLine(t *testing.T) {
	empty, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer empty.Close()
	var shown strings.Builder
	p := Asker{Stdin: empty, Stderr: &shown}
	yes, err := p.AskYesNo(t.Context(), "Really?")
	if yes || err != nil || shown.String() != "Really? [y/N] \n" {
		t.Errorf("got %v and %v after showing %q", yes, err, shown.String())
	}
}
