package output

import (
	"fmt"
	"strings"
	"testing"
)

func TestEncodeNotices(t *testing.T) {
	var stderr strings.Builder
	p := &Printer{Stderr: &stderr, JSON: true}
	p.EncodeNotices()
	for _, text := range []string{"two\n  lines\n", "\n", "in ", "\"pieces\"\nunfinished"} {
		fmt.Fprint(p.Stderr, text)
	}
	p.FlushNotices()
	want := `{"notice":"two\n  lines"}
{"notice":"in \"pieces\""}
{"notice":"unfinished"}
`
	if stderr.String() != want {
		t.Errorf("got:\n%swant:\n%s", stderr.String(), want)
	}
}
