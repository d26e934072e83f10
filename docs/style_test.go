package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// maxGuideWords is the most words that a guide may have, counted as wc -w does.
const maxGuideWords = 900

var (
	// jargon matches words that belong in the reference and the design pages.
	jargon = regexp.MustCompile(`(?i)\b(keeper|quorum|voter|learner|leader|raft|watermark)s?\b`)
	// literal matches code blocks and code spans, which quote the program.
	literal = regexp.MustCompile("(?s)```.*?```|`[^`]*`")
)

// TestGuidesAreShortAndPlain checks the tutorial and the how-tos, which are written for people who
// do not know how Lockstep works.
func TestGuidesAreShortAndPlain(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"tutorial", "how-to"} {
		pages, err := filepath.Glob(filepath.Join(dir, "*.md"))
		if err != nil {
			t.Fatal(err)
		}
		if len(pages) == 0 {
			t.Errorf("%s has no pages", dir)
		}
		for _, page := range pages {
			checkGuide(t, page)
		}
	}
}

func checkGuide(t *testing.T, page string) {
	t.Helper()
	content, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	text := string(content)
	if words := len(strings.Fields(text)); words > maxGuideWords {
		t.Errorf("%s has %d words, want at most %d; move its rare cases to the reference", page, words, maxGuideWords)
	}
	prose := literal.ReplaceAllString(text, " ")
	for _, word := range jargon.FindAllString(prose, -1) {
		t.Errorf("%s uses the word %q; say what the machines do instead", page, word)
	}
}

// maxEverydayTerms is the most words that a household should have to learn.
const maxEverydayTerms = 20

func TestGlossaryHasFewEverydayWords(t *testing.T) {
	t.Parallel()
	content, err := os.ReadFile(filepath.Join("reference", "glossary.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(content), "## Everyday words")
	table, _, _ := strings.Cut(rest, "\n## ")
	const headerRows = 2
	if terms := strings.Count(table, "\n|") - headerRows; terms < 1 || terms > maxEverydayTerms {
		t.Errorf("the glossary has %d everyday words, want 1 to %d", terms, maxEverydayTerms)
	}
}
