package spelling

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lockstep-sync/lockstep/internal/id"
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

// Shown returns a stored name as it was typed, which is its label. It returns the plain name if there is no label, or if
// a compromised member has stored text that Check refuses.
func Shown(plain, label string) string {
	if label = strings.TrimSpace(label); Check(label) == nil {
		return label
	}
	return plain
}
