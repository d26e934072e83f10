// Package sharename derives the plain name of a guest, login, link or device from its name as people write it.
//
// Only the plain name gets into history, conflict copies, suggested commands and the guest protocol. It follows the
// rule for machines, so it needs no quoting, and other alphabets cannot make it look like a machine's.
package sharename

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// respell handles the common Latin letters that are not a plain one with an accent, and apostrophes.
var respell = strings.NewReplacer("ß", "ss", "æ", "ae", "œ", "oe", "ø", "o", "ł", "l", "đ", "d", "ı", "i",
	"'", "", "’", "")

// Check returns an error unless a written name is safe to show.
func Check(written string) error {
	if strings.TrimSpace(written) == "" || utf8.RuneCountInString(written) > id.MaxName {
		return fmt.Errorf("name %.200q: want 1 to %d characters", written, id.MaxName)
	}
	isInvisible := func(r rune) bool { return !unicode.IsGraphic(r) }
	if !utf8.ValidString(written) || strings.ContainsFunc(written, isInvisible) {
		return fmt.Errorf("name %q: it has an invisible or invalid character", written)
	}
	return nil
}

// Plain returns a name that passes id.CheckName, such as "sam-muller" for "Sam Müller". A plain name stays as it is.
// Shares are found by the result, so it must not change between releases.
func Plain(written string) string {
	folded := respell.Replace(strings.ToLower(norm.NFKD.String(strings.TrimSpace(written))))
	if id.CheckName(folded) == nil {
		return folded
	}
	losesLetters := false
	words := strings.Map(func(r rune) rune {
		switch {
		case unicode.IsMark(r):
			return -1
		case !unicode.IsLetter(r) && !unicode.IsDigit(r):
			return ' '
		case r > unicode.MaxASCII:
			losesLetters = true
			return ' '
		}
		return r
	}, folded)
	plain := strings.Join(strings.Fields(words), "-")
	if !losesLetters && id.CheckName(plain) == nil {
		return plain
	}
	// A hash keeps apart the names that differ only in what was left out.
	sum := id.Sum([]byte(folded))
	return fmt.Sprintf("%.50s-%x", id.MakeName(plain, "name"), sum[:3])
}

// Matches reports whether what someone has typed stands for a plain name.
func Matches(typed, plain string) bool { return Check(typed) == nil && Plain(typed) == plain }
