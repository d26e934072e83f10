package action

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/shell"
)

const program = "lockstep"

// A Kind makes an action from the values for the fields in its command, in their order there. A value that is empty or
// missing is left to the user, and the command has a word such as NAME in its place. So is a FOLDER that is no
// valid name, such as a title or a path.
type Kind func(values ...string) Action

// kind is what declare records.
type kind struct {
	op, label string
	// pattern has the command's name, its arguments and its flags, in that order. See fieldPattern.
	pattern   string
	fixed     Args
	onlyShows bool
}

// fieldPattern matches a field of the request in a command: {name}, {target.folder} for a nested one, {#number} for one
// that is no text, or {path=DIRECTORY} to choose the word that stands for a missing value. {rev} takes the number
// of a revision.
var fieldPattern = regexp.MustCompile(`\{(#?)([\w.]*)(?:=([^}]+))?\}`)

// localPathPattern matches the fields in which the shell may replace a leading ~. Elsewhere it is part of a name.
var localPathPattern = regexp.MustCompile(`^\{(path|url)\b`)

// kinds is filled while the package is initialized.
var kinds []Kind

// Kinds returns all that are declared.
func Kinds() []Kind { return slices.Clone(kinds) }

// declare returns the kind of action that calls op. command omits the program's name. fixed has the arguments that it implies.
func declare(op, label, command string, fixed Args) Kind {
	return register(&kind{op: op, label: label, pattern: program + " " + command, fixed: fixed})
}

// declareView is like declare for an action that changes nothing. Its label names a page.
func declareView(op, label, command string, fixed Args) Kind {
	return register(&kind{op: op, label: label, pattern: program + " " + command, fixed: fixed, onlyShows: true})
}

// onPage returns a kind whose actions have the given Page.
func (k Kind) onPage(page string) Kind {
	return func(values ...string) Action {
		a := k(values...)
		a.Page = page
		return a
	}
}

func register(k *kind) Kind {
	kinds = append(kinds, k.make)
	return k.make
}

func (k *kind) make(values ...string) Action {
	a := Action{Op: k.op, Label: k.label, OnlyShows: k.onlyShows, kind: k, values: values}
	for field, value := range k.fixed {
		a.set(field, value)
	}
	var name, arguments, flags []string
	looksLikeFlag := false
	for word := range strings.FieldsSeq(k.pattern) {
		filled := fieldPattern.ReplaceAllStringFunc(word, func(field string) string {
			var value string
			if len(values) > 0 {
				value, values = values[0], values[1:]
			}
			return a.take(fieldPattern.FindStringSubmatch(field), value)
		})
		quoted := shell.QuoteName(filled)
		if k.op == "" || localPathPattern.MatchString(word) {
			quoted = shell.Quote(filled)
		}
		switch {
		case len(flags) > 0, strings.HasPrefix(word, "-"):
			flags = append(flags, quoted)
		case len(arguments) > 0, fieldPattern.MatchString(word):
			arguments = append(arguments, quoted)
			looksLikeFlag = looksLikeFlag || strings.HasPrefix(filled, "-")
		default:
			name = append(name, quoted)
		}
	}
	words := slices.Concat(name, arguments, flags)
	if looksLikeFlag && strings.HasPrefix(k.pattern, program) {
		words = slices.Concat(name, flags, []string{"--"}, arguments)
	}
	a.Command = strings.Join(words, " ")
	return a
}

// take gives a value to the field that fieldPattern has matched, and returns its text in the command.
func (a *Action) take(match []string, value string) string {
	isNumber, field := match[1] != "", match[2]
	standIn := cmp.Or(match[3], strings.ToUpper(field[strings.LastIndex(field, ".")+1:]))
	if standIn == "FOLDER" && id.CheckName(value) != nil {
		value = "" // The CLI would take it for a path, or for the name of another folder.
	}
	number, err := strconv.ParseUint(value, 10, 64)
	isPath := field == "path" || field == "target.rel"
	switch {
	case field == "": // a value of Shell
	case field == "rev" && err == nil:
		a.set(field, Args{"kind": "number", "number": number, "text": value})
	case field == "rev": // It has no kind, because the number 0 would be the empty folder.
		a.set(field, Args{"text": value})
	case field == "remove": // a list of folders
		a.set(field, []string{value})
	case isPath && !utf8.ValidString(value):
		a.set(field, Args{"b64": []byte(value)}) // See api.RawPath.
	case !isNumber:
		a.set(field, value)
	case err == nil:
		a.set(field, number)
	}
	return cmp.Or(value, standIn)
}

// set sets an argument, which may be in an object, as in "target.folder".
func (a *Action) set(field string, value any) {
	if a.Args == nil {
		a.Args = Args{}
	}
	outer, inner, isNested := strings.Cut(field, ".")
	if !isNested {
		a.Args[field] = value
		return
	}
	if a.Args[outer] == nil {
		a.Args[outer] = Args{}
	}
	a.Args[outer].(Args)[inner] = value
}
