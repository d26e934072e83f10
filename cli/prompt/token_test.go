package prompt

import (
	"bytes"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/textforms"
)

func TestTokenFromAFileAsEditorsSaveIt(t *testing.T) {
	for form, text := range textforms.Readable("\nthe-token\nmore\n") {
		line, err := readFirstLine(t.Context(), bytes.NewReader(text))
		if string(line) != "the-token" || err != nil {
			t.Errorf("%s: got %q, %v", form, line, err)
		}
	}
}
