package stignore

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// example is a folder. TestAgainstSyncthing confirms what the examples claim about Syncthing.
type example struct {
	rules    string
	included map[string]string // other rule files
	ignored  []string
	synced   []string
}

func files(list string) []string { return strings.Split(list, ";") }

var examples = []example{
	{rules: "// secrets\r\n\r\n  .env  \r\n/private\n(?d)node_modules", ignored: files(".env;a/.env;private/key;app/node_modules/x/y"), synced: files("a/private/key;env")},
	{rules: "!keep.log\n*.log", ignored: files("a.log;d/a.log;e.log/x"), synced: files("keep.log;d/keep.log;e.log/keep.log")},
	{rules: "*.log\n!keep.log", ignored: files("a.log;keep.log"), synced: files("a")},
	{rules: "!frobble\n!quuz\nfoo\n*2\nqu*\n(?i)my pictures", ignored: files("foo;bar/quux;bar2/baz;My Pictures/i.PNG"), synced: files("foofoo;bar/baz;bar/quuz;bar2/frobble")},
	{rules: "/a/b/secret\n!/a/b\n/a", ignored: files("a/x;a/c/x;a/b/secret/x"), synced: files("a/b/x;a/b/c/x;b")},
	{rules: "!/docs\n!/p/*/keep\n*", ignored: files("x;d/docs/x;p/q/x;docs/.syncthing.x.tmp;.stversions/docs/x"), synced: files("docs/x;docs/d/x;p/q/keep")},
	{rules: "!*.md\n*", ignored: files("x;d/e/x;.stversions/a.md"), synced: files("a.md;d/e/a.md;d.md/x")},
	{rules: "secret\n!*.md\nbuild", ignored: files("secret/a.md;build/x;build/secret/a.md"), synced: files("build/d/a.md")},
	{rules: "cache/\n/top/\nsub/dir", ignored: files("cache/x;a/cache/d/x;top/x;sub/dir/x;a/sub/dir"), synced: files("b/cache;a/top/x;dir")},
	{rules: "!/cache/keep\ncache/", ignored: files("cache/x;cache/d/keep"), synced: files("cache/keep")},
	{rules: "te**st\n**/deep\n/r/**/z\n/s**", ignored: files("test;a/telerest;te/a/b/rest;deep;a/b/deep;r/a/b/z;r/z;sx/y"), synced: files("tes;a/r/b/z;a/sx")},
	{rules: "!/a/**/k\n/a", ignored: files("a/x;a/b/x"), synced: files("a/b/k;a/b/c/k")},
	{rules: "*.{jpg,p{ng,df}}\n{a/b,c}x", ignored: files("i.jpg;d/i.png;i.pdf;a/bx;d/cx"), synced: files("i.gif;bx")},
	{rules: "(?d)(?i)!KEEP.tmp\n(?i)*.Tmp\n(?i)Документы\n(?i)[a-c]z", ignored: files("a.TMP;a.tmp;дОКУМЕНТЫ/x;BZ"), synced: files("keep.TMP;Документ;dz")},
	{rules: "f[0-9]\ng[abc]\nh[!a-c]\ni[^x]\nj[äö]\nk[!x]l", ignored: files("f1;gb;hd;hé;i^;ix;jö;k/l"), synced: files("fa;gd;ha;iy;ja;kxl")},
	{rules: "a?\n/????-??", ignored: files("ab;aé;a語;2026-01"), synced: files("a;abc;2026-1")},
	{rules: "!/a??\n/a*", ignored: files("aé;ab"), synced: files("abc")},
	{rules: "\\[x\\]\n\\{a,b\\}\n\\!bang\n#hash\n# not a comment", ignored: files("[x];{a,b};!bang;#hash;# not a comment"), synced: files("x;a;bang")},
	{rules: "#escape=|\n|[x|]\n|{a|}", ignored: files("[x];{a}"), synced: files("x;a")},
	{
		rules:    "!first\n#include rules/more\nlast",
		included: map[string]string{"rules/more": "first\n/root\n#include next", "rules/next": "!/last\nthird"},
		ignored:  files("root;third;a/last"), synced: files("first;last;rules/root"),
	},
}

func (e example) ruleFiles() fstest.MapFS {
	root := fstest.MapFS{Name: {Data: []byte(e.rules)}}
	for name, text := range e.included {
		root[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return root
}

func (e example) translate(t *testing.T, goos string) *ignore.Set {
	t.Helper()
	translation, err := Translate(e.ruleFiles(), goos)
	if err != nil {
		t.Fatalf("%q: %v", e.rules, err)
	}
	var set ignore.Set
	set.Put("", ignore.Load(translation.Text))
	return &set
}

func (e example) check(t *testing.T, goos string) {
	t.Helper()
	set := e.translate(t, goos)
	for _, p := range slices.Concat(e.ignored, e.synced, []string{ignore.Name}) {
		if got := set.Match(id.Path(p), false).Ignored(); got != slices.Contains(e.ignored, p) {
			t.Errorf("%q: ignored(%q) = %v with:\n%s", e.rules, p, got, set.Get("").Text())
		}
	}
}

func TestTranslate(t *testing.T) {
	for _, e := range examples {
		e.check(t, "linux")
	}
}

func TestOtherSystems(t *testing.T) {
	example{rules: "Café", ignored: files("CAFÉ;cafe\u0301"), synced: files("cafe")}.check(t, "darwin")
	example{rules: `\a\B` + "\n|[x|]", ignored: files("A/b;[x]"), synced: files("c/a/b;x")}.check(t, "windows")
	example{rules: "#escape=\\\n\\[x\\]", ignored: files("[X]"), synced: files("x")}.check(t, "windows")
}

func TestUntranslatableRulesAreNamed(t *testing.T) {
	for _, line := range []string{
		"[ab", "[a-z0-9]", "[z-a]", "[a-", "{a,b", `a\`, "!", "(?i)", "#escape=ab", "#include", "#include missing",
		"#include .stignore", "#include ../outside", strings.Repeat("{a,b}", 11),
	} {
		_, err := Translate(example{rules: "fine\n" + line}.ruleFiles(), "linux")
		if err == nil || !strings.Contains(err.Error(), "line 2 of .stignore, `"+line+"`") {
			t.Errorf("%q: %v", line, err)
		}
	}
}

// A translation is a usable rule file that never ignores itself.
func FuzzTranslate(f *testing.F) {
	for _, e := range examples {
		f.Add(e.rules)
	}
	f.Fuzz(func(t *testing.T, rules string) {
		_, _ = parseEscape(rules)
		translation, err := Translate(example{rules: rules}.ruleFiles(), "linux")
		if err != nil {
			return
		}
		var set ignore.Set
		set.Put("", ignore.Load(translation.Text))
		if set.Get("").Reason() != "" || set.Match(ignore.Name, false).Ignored() {
			t.Errorf("%q became:\n%s", rules, translation.Text)
		}
	})
}

func TestRulesInUTF16(t *testing.T) {
	root := fstest.MapFS{
		Name: {Data: []byte("\xff\xfe#\x00i\x00n\x00c\x00l\x00u\x00d\x00e\x00 \x00m\x00\r\x00\n\x00")},
		"m":  {Data: []byte("\xfe\xff\x00k\x00\r\x00\n")},
	}
	translation, err := Translate(root, "linux")
	if err != nil {
		t.Fatal(err)
	}
	var set ignore.Set
	set.Put("", ignore.Load(translation.Text))
	if !set.Match("k", false).Ignored() || set.Match("other", false).Ignored() {
		t.Errorf("the translation is:\n%s", translation.Text)
	}
}
