package deptest

import (
	"go/ast"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestPackageComments(t *testing.T) {
	t.Parallel()
	has := map[string]bool{}
	for _, s := range sources(t) {
		if !s.test {
			has[s.pkg] = has[s.pkg] || s.file.Doc != nil
		}
	}
	for pkg, ok := range has {
		if !ok {
			t.Errorf("package %s has no package comment", pkg)
		}
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root(t), filepath.FromSlash(name)))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// go test succeeds when -run matches nothing, so a renamed test would silently drop out of the
// CI scripts.
func TestReferencedTestsExist(t *testing.T) {
	t.Parallel()
	var tests []string
	for _, s := range sources(t) {
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && s.test {
				tests = append(tests, f.Name.Name)
			}
		}
	}
	testName := regexp.MustCompile(`\bTest[A-Z]\w*`)
	for _, file := range files(t) {
		if path.Ext(file) != ".md" && !within(file, ".ci") {
			continue
		}
		for _, name := range testName.FindAllString(readFile(t, file), -1) {
			if !slices.Contains(tests, name) {
				t.Errorf("%s refers to %s, which does not exist", file, name)
			}
		}
	}
}

func TestDocumentationLinks(t *testing.T) {
	t.Parallel()
	link := regexp.MustCompile(`\]\(([\w./-]+)(?:#([\w-]+))?\)`)
	all := files(t)
	for _, file := range all {
		if path.Ext(file) != ".md" {
			continue
		}
		for _, m := range link.FindAllStringSubmatch(readFile(t, file), -1) {
			target, anchor := path.Join(path.Dir(file), m[1]), m[2]
			heading := regexp.MustCompile(`(?mi)^#+ ` + strings.ReplaceAll(anchor, "-", "[- ]") + `$`)
			if !slices.Contains(all, target) {
				t.Errorf("%s links to %s, which does not exist", file, target)
			} else if anchor != "" && !heading.MatchString(readFile(t, target)) {
				t.Errorf("%s links to %s, which has no heading %q", file, target, anchor)
			}
		}
	}
}

func TestDocumentationIndexListsEveryPage(t *testing.T) {
	t.Parallel()
	index := readFile(t, "docs/README.md")
	for _, file := range files(t) {
		page, inDocs := strings.CutPrefix(file, "docs/")
		if !inDocs || path.Ext(page) != ".md" || page == "README.md" {
			continue
		}
		if !strings.Contains(index, "]("+page+")") {
			t.Errorf("docs/README.md does not link to %s", page)
		}
	}
}
