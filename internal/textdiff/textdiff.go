// Package textdiff produces unified diffs. Callers must limit input sizes and escape the output
// for terminals.
package textdiff

import (
	"bytes"

	"github.com/aymanbagabas/go-udiff"
)

// MaxSize is the size in bytes up to which a text should be diffed. A diff holds
// both texts and an index of their lines in memory, about ten times their size.
const MaxSize = 4 << 20

// sniffLen is the number of bytes that IsText examines.
const sniffLen = 8000

// IsText reports whether b, the start of a file or all of it, looks like text: it
// has no NUL byte in the first 8000, which is git's test.
func IsText(b []byte) bool { return bytes.IndexByte(b[:min(len(b), sniffLen)], 0) < 0 }

// Unified returns a unified diff from a to b with three lines of context, or "" if they are
// equal. The labels appear verbatim in the header. The search is bounded (Myers 1986, as in
// gopls), so very different inputs give a correct diff that may not be minimal.
func Unified(aLabel, bLabel string, a, b []byte) string {
	return udiff.Unified(aLabel, bLabel, string(a), string(b))
}
