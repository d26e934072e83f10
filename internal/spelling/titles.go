package spelling

import (
	"cmp"
	"strings"
	"unicode"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// MachineTitle is like Title, for a machine. The title need not suit a directory.
func MachineTitle(name, written string) string {
	written = strings.TrimSpace(written)
	isSafe := Check(written) == nil && !strings.ContainsFunc(written, isInvisible) && !posesAsCommand(written)
	if isSafe && written != name && MachineName(written) == name {
		return written
	}
	return ""
}

// CheckPlain checks a result of MachineName or BackupName. Those return an unusable name unchanged, and Check
// says best what is wrong with it.
func CheckPlain(name string) error {
	if err := Check(name); err != nil {
		return err
	}
	return id.CheckName(name)
}

// Resembles reports whether a and b differ at most in case, spaces and punctuation.
func Resembles(a, b string) bool {
	keepWords := func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return r
		}
		return -1
	}
	return strings.EqualFold(strings.Map(keepWords, a), strings.Map(keepWords, b))
}

// ShareTitle returns what to call a person's folder, device or link, such as "李明's phone". name and label are those of the
// share. It returns "" if the plain name, such as "sam.phone", shows whose it is.
func ShareTitle(name, label, person, personTitle string) string {
	switch {
	case personTitle == "", Same(person, personTitle):
		return ""
	case name == person:
		return personTitle
	}
	return personTitle + "'s " + Shown(strings.TrimPrefix(name, person+"."), label)
}

// Titles maps plain names to their titles. It may be nil.
type Titles map[string]string

// Of returns the title of name, or name itself if it has none.
func (t Titles) Of(name string) string { return cmp.Or(t[name], name) }

// OfAll applies Of to a copy of names.
func (t Titles) OfAll(names []string) (titles []string) {
	for _, name := range names {
		titles = append(titles, t.Of(name))
	}
	return titles
}

// Only returns the titles of the given names, or nil if none has one.
func (t Titles) Only(names ...string) Titles {
	only := Titles{}
	for _, name := range names {
		if t[name] != "" {
			only[name] = t[name]
		}
	}
	if len(only) == 0 {
		return nil
	}
	return only
}
