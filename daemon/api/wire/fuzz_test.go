package wire

import (
	"encoding/json"
	"testing"
)

func FuzzASCIIJSON(f *testing.F) {
	f.Add("é𝄞\n\"")
	f.Fuzz(func(t *testing.T, s string) {
		raw, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err) // any string can be encoded
		}
		var want, got string
		if err := json.Unmarshal(raw, &want); err != nil {
			t.Fatal(err)
		}
		esc := ASCIIJSON(raw)
		if err := json.Unmarshal([]byte(esc), &got); err != nil || got != want {
			t.Fatalf("%q -> %s -> %q, %v", s, esc, got, err)
		}
	})
}
