package node

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestEditIgnoreRules(t *testing.T) {
	_, root, ctx, c, stop := startWithFolder(t)
	defer stop()
	file := filepath.Join(root, ".lockstepignore")
	get := func() (api.IgnoreRules, error) {
		return api.OpIgnoreRules.Call(ctx, c, api.IgnoreRulesRequest{Folder: "docs"})
	}
	set := func(text, version string) (api.IgnoreRules, error) {
		return api.OpSetIgnoreRules.Call(ctx, c, api.SetIgnoreRulesRequest{Folder: "docs", Text: text, Version: version})
	}
	if got, err := get(); err != nil || got != (api.IgnoreRules{File: ".lockstepignore"}) {
		t.Fatalf("without a file: %+v, %v", got, err)
	}
	saved, err := set("# [a comment\n*.[oa]\n\\[x\n", "")
	if err != nil {
		t.Fatal(err)
	}
	commitEach(t, ctx, c, filepath.Join(root, "main.o"), []byte("ignored"))
	if page, err := api.OpList.Call(ctx, c, api.ListRequest{Target: docs("")}); err != nil || len(page.List) != 1 || page.List[0].Path != saved.File {
		t.Errorf("committed %+v, %v; want only the ignore file", page.List, err)
	}

	for _, bad := range []struct{ text, version, want string }{
		{"a\n", "", "has changed"},
		{"a\n\n[bc\n", saved.Version, "line 3"},
		{"[[:vowel:]]\n", saved.Version, "line 1"},
		{"a\r\nbuild\\\r\n", saved.Version, "line 2"},
		{"a\n" + strings.Repeat("*a", 65), saved.Version, "line 2"},
	} {
		if _, err := set(bad.text, bad.version); err == nil || !strings.Contains(err.Error(), bad.want) {
			t.Errorf("save %q: %v, want %q", bad.text, err, bad.want)
		}
		if got, err := get(); err != nil || got != saved {
			t.Errorf("after rejecting %q: %+v, %v", bad.text, got, err)
		}
	}

	if err := os.Chmod(file, 0o660); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	var accepted atomic.Int32
	for i := range 8 {
		wg.Go(func() {
			if _, err := set(fmt.Sprintln(i), saved.Version); err == nil {
				accepted.Add(1)
			}
		})
	}
	wg.Wait()
	if n := accepted.Load(); n != 1 {
		t.Errorf("%d concurrent edits of one version were accepted, want 1", n)
	}
	if st, err := os.Stat(file); err != nil || runtime.GOOS != "windows" && st.Mode() != 0o660 {
		t.Errorf("the mode was not kept: %v, %v", st, err)
	}
}

func TestIgnoreRulesInUTF16AreEditable(t *testing.T) {
	_, root, ctx, c, stop := startWithFolder(t)
	defer stop()
	if err := os.WriteFile(filepath.Join(root, ".lockstepignore"), []byte("\xff\xfea\x00\r\x00\n\x00"), 0o644); err != nil {
		t.Fatal(err)
	}
	rules, err := api.OpIgnoreRules.Call(ctx, c, api.IgnoreRulesRequest{Folder: "docs"})
	if err != nil || rules.Text != "a\n" {
		t.Fatalf("read %+v, %v", rules, err)
	}
	for _, text := range []string{"a\r\nb\r\n", "c\n"} {
		rules, err = api.OpSetIgnoreRules.Call(ctx, c, api.SetIgnoreRulesRequest{Folder: "docs", Text: text, Version: rules.Version})
		if err != nil {
			t.Fatalf("save %q: %v", text, err)
		}
	}
}

func TestIgnoreRulesRefuseUnsafeFiles(t *testing.T) {
	outside := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(outside, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, prepare := range map[string]func(file string) error{
		"is a symlink":       func(file string) error { return os.Symlink(outside, file) },
		"line 1 is not text": func(file string) error { return os.WriteFile(file, []byte("\xff"), 0o644) },
		"is available":       func(file string) error { return os.Remove(filepath.Join(filepath.Dir(file), ".lockstep", "folder")) },
	} {
		t.Run(want, func(t *testing.T) {
			_, root, ctx, c, stop := startWithFolder(t)
			defer stop()
			if err := prepare(filepath.Join(root, ".lockstepignore")); err != nil {
				t.Fatal(err)
			}
			_, errGet := api.OpIgnoreRules.Call(ctx, c, api.IgnoreRulesRequest{Folder: "docs"})
			_, errSet := api.OpSetIgnoreRules.Call(ctx, c, api.SetIgnoreRulesRequest{Folder: "docs", Text: "a\n"})
			if !strings.Contains(fmt.Sprint(errGet), want) || !strings.Contains(fmt.Sprint(errSet), want) {
				t.Errorf("read: %v; save: %v", errGet, errSet)
			}
		})
	}
	if text, err := os.ReadFile(outside); err != nil || string(text) != "secret" {
		t.Errorf("the symlink's target contains %q, %v", text, err)
	}
}
