package filemanager

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// firstWord matches an ordinary word at the start of a line, and not a path such as "docs:plan" or "plan.txt".
	firstWord = regexp.MustCompile(`^([a-z]+)[:,;]? `)
	// closedEnd matches a line that has its punctuation, or ends in a command or URL that a period would spoil.
	closedEnd = regexp.MustCompile(`([.:?…]|: lockstep .*|://\S*)$`)
)

// Sentences turns the lines that a command has printed into sentences for a dialog. Indented lines list paths, and
// stay as they are. The given names keep their case.
func Sentences(printed string, names ...string) string {
	lines := strings.Split(strings.Trim(printed, "\n"), "\n")
	for i, line := range lines {
		if line == "" || strings.HasPrefix(line, " ") {
			continue
		}
		if word := firstWord.FindStringSubmatch(line); word != nil && !slices.Contains(names, word[1]) {
			line = strings.ToUpper(line[:1]) + line[1:]
		}
		continues := i+1 < len(lines) && strings.HasPrefix(lines[i+1], " ")
		if !continues && !closedEnd.MatchString(line) {
			line += "."
		}
		lines[i] = line
	}
	return strings.Join(lines, "\n")
}
