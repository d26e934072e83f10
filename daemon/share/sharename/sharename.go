// Package sharename derives the plain name of a guest, login, link or device, such as "sam-muller", from the name that
// a person has written, such as "Sam Müller".
//
// Only the plain name appears in history, conflict copies, suggested commands and the guest protocol. A plain name
// obeys the same rule as a machine's name (id.CheckName). It therefore needs no quoting in a shell, and nobody can
// imitate a machine's name with look-alike letters from another alphabet.
package sharename

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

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
func Plain(written string) string { return spelling.Plain(written, "name") }

// Matches reports whether what someone has typed stands for a plain name.
func Matches(typed, plain string) bool { return Check(typed) == nil && Plain(typed) == plain }
