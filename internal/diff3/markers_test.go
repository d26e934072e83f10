package diff3

import (
	"strings"
	"testing"
)

func TestMark(t *testing.T) {
	t.Parallel()
	many := strings.Repeat("x\n", maxEdits+1)
	for name, tc := range map[string]struct {
		base, ours, theirs, want string
		clean                    bool
	}{
		"separate":         {"1\n2\n3\n", "a\n2\n3\n", "1\n2\nb\n", "a\n2\nb\n", true},
		"emptied":          {"1\n", "", "", "", true},
		"one overlap":      {"1\n2\n3\n", "a\n2\nc\n", "b\n2\n3\n", "<<<<<<< A\na\n=======\nb\n>>>>>>> B\n2\nc\n", false},
		"deleted line":     {"1\n2\n", "2\n", "b\n2\n", "<<<<<<< A\n=======\nb\n>>>>>>> B\n2\n", false},
		"CRLF, no newline": {"1\r\n2", "1\r\na", "1\r\nb", "1\r\n<<<<<<< A\r\na\r\n=======\r\nb\r\n>>>>>>> B\r\n", false},
		"too many edits":   {"1\n", many, "b\n", "<<<<<<< A\n" + many + "=======\nb\n>>>>>>> B\n", false},
	} {
		got, clean := Mark([]byte(tc.base), []byte(tc.ours), []byte(tc.theirs), Labels{"A", "B"})
		if string(got) != tc.want || clean != tc.clean || HasMarkers(got) == clean {
			t.Errorf("%s: got %.200q, clean %v", name, got, clean)
		}
	}
}

func TestMarkDifferences(t *testing.T) {
	t.Parallel()
	got, clean := MarkDifferences([]byte("1\n2\n"), []byte("1\nb\n2\n"), Labels{"A", "B"})
	if string(got) != "1\n<<<<<<< A\n=======\nb\n>>>>>>> B\n2\n" || clean {
		t.Errorf("got %q, clean %v", got, clean)
	}
}

func TestHasMarkersIgnoresContent(t *testing.T) {
	t.Parallel()
	heading := []byte("Heading\n=======\n")
	if HasMarkers(heading, heading) {
		t.Error("an underline counts as a marker")
	}
	if !HasMarkers(heading, []byte("Heading\n")) {
		t.Error("a forgotten separator does not count as a marker")
	}
}
