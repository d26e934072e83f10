package filemanager

import (
	"regexp"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// firstWord matches an ordinary word at the start of a clause, and not a path such as "docs:plan" or "plan.txt".
var firstWord = regexp.MustCompile(`^[a-z]+[:,]? `)

// Sentence makes a sentence of each clause in a message of the daemon, which may be empty. It leaves out the advice
// that needs a terminal.
func Sentence(message string) string {
	var sentences []string
	for i, clause := range strings.Split(message, "; ") {
		needsTerminal := strings.Contains(clause, "`") || strings.Contains(clause, " --")
		isCommandAdvice := i > 0 && needsTerminal
		if clause == "" || isCommandAdvice {
			continue
		}
		if firstWord.MatchString(clause) {
			clause = strings.ToUpper(clause[:1]) + clause[1:]
		}
		sentences = append(sentences, strings.TrimSuffix(clause, ".")+".")
	}
	return Paragraph(sentences...)
}

// Paragraph joins the sentences that are not empty.
func Paragraph(sentences ...string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(sentences), func(s string) bool { return s == "" }), " ")
}

// Failure returns the message for an action that has failed.
func Failure(err error) Message { return Message{Kind: Failed, Text: Sentence(api.ErrorText(err))} }
