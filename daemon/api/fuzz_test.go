package api

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

func FuzzReadStream(f *testing.F) {
	f.Add([]byte(`{"item":{"a":1}}` + "\n" + `{"end":{}}` + "\n"))
	f.Add([]byte(`{"error":{"code":"failed","message":"x"}}`))
	f.Add([]byte("\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		items := 0
		var end map[string]any
		err := readStream(bytes.NewReader(b), func(json.RawMessage) error { items++; return nil }, &end)
		if err == nil && !bytes.Contains(b, []byte(`"`)) {
			t.Fatalf("%q was accepted as a complete list", b)
		}
	})
}

// FuzzLastRun checks that any lock file is either ignored or described in a single line.
func FuzzLastRun(f *testing.F) {
	f.Add([]byte(`{"started":"2026-11-25T13:00:00Z","boot":"b","ended":"one\ntwo"}   ` + "\n"))
	home := f.TempDir()
	f.Fuzz(func(t *testing.T, b []byte) {
		if err := os.WriteFile(LockPath(home), b, 0o600); err != nil {
			t.Fatal(err)
		}
		if r, ok := ReadLastRun(home); ok && strings.Contains(render.Text(r.Reason("b")), "\n") {
			t.Fatalf("%q is explained as %q", b, render.Text(r.Reason("b")))
		}
	})
}

// FuzzPaths checks that arbitrary bytes survive both path encodings.
func FuzzPaths(f *testing.F) {
	f.Add("a/é", `{"b64":"/w=="}`)
	f.Add("\xff\\\n", `"a"`)
	f.Fuzz(func(t *testing.T, s, raw string) {
		if got, err := DecodePath(EncodePath(s)); err != nil || got != s {
			t.Errorf("%q round-trips to %q, %v", s, got, err)
		}
		var p, q RawPath
		if json.Unmarshal([]byte(raw), &p) != nil {
			return
		}
		b, err := json.Marshal(p)
		if err != nil || json.Unmarshal(b, &q) != nil || p != q {
			t.Errorf("%q round-trips to %q, %v", p, q, err)
		}
	})
}

func TestTruncatedStreamIsNotAShortList(t *testing.T) {
	whole := []byte(`{"item":0}` + "\n" + `{"item":1}` + "\n" + `{"end":{}}` + "\n")
	ignore := func(json.RawMessage) error { return nil }
	if err := readStream(bytes.NewReader(whole), ignore, &struct{}{}); err != nil {
		t.Fatal(err)
	}
	for n := range whole {
		err := readStream(bytes.NewReader(whole[:n]), ignore, &struct{}{})
		if err == nil && n < len(whole)-1 {
			t.Fatalf("a stream truncated to %d of %d bytes was accepted", n, len(whole))
		}
	}
}

func FuzzParseQueued(f *testing.F) {
	f.Add("queued~hq3k2m9x1a")
	f.Add("queued~zzzzzzzzzzz")
	f.Fuzz(func(t *testing.T, s string) {
		n, ok := ParseQueued(s)
		if again, valid := ParseQueued(FormatRevision(n)); ok && (!valid || again != n) {
			t.Errorf("%q is parsed as %d, which does not survive formatting", s, n)
		}
	})
}
