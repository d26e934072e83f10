package addrbook

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

var node = id.Node{1}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantAddresses(t *testing.T, b *Book, want ...string) {
	t.Helper()
	if got := b.Lookup(node); !slices.Equal(got, want) {
		t.Errorf("addresses = %q, want %q", got, want)
	}
}

func TestSourcesAreOrderedAndSaved(t *testing.T) {
	path := filepath.Join(t.TempDir(), "addresses.json")
	b, err := Open(path)
	must(t, err)
	must(t, b.Set(node, Discovered, "lan:1"))
	must(t, b.Set(node, Announced, "a:1", "invalid", "[2001:db8::1]:1"))
	must(t, b.Set(node, Verified, "[2001:db8::1]:1"))
	must(t, b.Set(node, Manual, "manual:1"))
	must(t, b.Seed(node, "old:1"))
	wantAddresses(t, b, "manual:1", "[2001:db8::1]:1", "a:1", "lan:1")

	b, err = Open(path)
	must(t, err)
	wantAddresses(t, b, "manual:1", "[2001:db8::1]:1", "a:1")
	must(t, b.Forget(node))
	must(t, b.Seed(node, "old:1"))
	wantAddresses(t, b, "old:1")
}

func TestOneSourceCannotDisplaceAnother(t *testing.T) {
	b := New()
	must(t, b.Set(node, Announced, "real:1"))
	var flood []string
	for i := range 1000 {
		flood = append(flood, fmt.Sprintf("forged:%d", i+1))
	}
	must(t, b.Set(node, Discovered, flood...))
	wantAddresses(t, b, append([]string{"real:1"}, flood[:MaxAddresses]...)...)
}

func TestCorruptFileIsReplaced(t *testing.T) {
	path := filepath.Join(t.TempDir(), "addresses.json")
	must(t, os.WriteFile(path, []byte("{"), 0o600))
	b, err := Open(path)
	if err == nil {
		t.Error("Open did not report the corrupt file")
	}
	must(t, b.Set(node, Manual, "a:1"))
	b, err = Open(path)
	must(t, err)
	wantAddresses(t, b, "a:1")
}

func FuzzDecodeTable(f *testing.F) {
	f.Add(fmt.Appendf(nil, `{"manual":{%q:["a:1","b"]},"verified":null}`, node.String()))
	f.Fuzz(func(t *testing.T, data []byte) {
		table, _ := decodeTable(data)
		for _, nodes := range table {
			for _, addrs := range nodes {
				for _, a := range addrs {
					must(t, Check(a))
				}
			}
		}
	})
}

func TestCheck(t *testing.T) {
	t.Parallel()
	cases := map[string]bool{
		"127.0.0.1:7417": true, "[::1]:1": true, "a.b.c:65535": true,
		"": false, "a": false, ":7417": false, "a:0": false, "a:65536": false, "a:x": false,
		"a b:1": false, "a\n:1": false, "é:1": false, strings.Repeat("a", 300) + ":1": false,
	}
	for a, want := range cases {
		if err := Check(a); (err == nil) != want {
			t.Errorf("Check(%q) = %v", a, err)
		}
	}
}

func TestLongListKeepsTheRelay(t *testing.T) {
	b := New()
	relay := ThroughRelay("relay.example:443")
	err := b.Set(id.Node{1}, Referred, "a:1", "a:2", "a:3", "a:4", "a:5", "a:6", "a:7", "a:8", "a:9", relay)
	if got := b.Lookup(id.Node{1}); err != nil || len(got) != MaxAddresses || got[MaxAddresses-1] != relay {
		t.Errorf("got %q, %v", got, err)
	}
}
