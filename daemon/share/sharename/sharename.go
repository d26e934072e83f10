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
