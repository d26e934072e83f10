// Package usertext decodes the text that users write for Lockstep, such as ignore rules, settings and keys.
//
// Editors and shells save the same text in several ways. Every reader of such a file calls this package, so that
// all ways give the same result, and so that what is not text is refused instead of being misread.
package usertext

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrNotText is wrapped by the errors for data that is not text.
var ErrNotText = errors.New("not text")

// NewReader converts r to UTF-8 if it starts with a byte-order mark, and drops the mark. Unlike Decode, it refuses
// nothing and keeps line endings. That suits formats that check themselves, such as keys and invites.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// ToUTF8 is NewReader for data in memory.
func ToUTF8(data []byte) []byte {
	text, _ := io.ReadAll(NewReader(bytes.NewReader(data))) // Neither reader can fail.
	return text
}

// Decode returns data as UTF-8 whose lines end in LF. It accepts UTF-8, and UTF-16 with a byte-order mark. For
// anything else, the error wraps ErrNotText, and names the first bad line and the cause.
func Decode(data []byte) (string, error) {
	text := strings.ReplaceAll(string(ToUTF8(data)), "\r\n", "\n")

	if at := strings.IndexByte(text, 0); at >= 0 {
		return "", notText(text[:at], "it has zero bytes, as when PowerShell's >> adds UTF-16 to a file")
	}
	// This finds invalid UTF-8, and the character that stands for invalid UTF-16.
	if at := strings.IndexRune(text, utf8.RuneError); at >= 0 {
		return "", notText(text[:at], "it is in another encoding, such as ANSI")
	}
	// UTF-8 that was appended to UTF-16 decodes to valid but unrelated characters, which swallow its line break.
	if bytes.HasSuffix(data, []byte("\n")) && !strings.HasSuffix(text, "\n") {
		return "", notText(text, "it was added in UTF-8 to a file in UTF-16")
	}
	return text, nil
}

// notText returns the error for a fault that follows the text before.
func notText(before, cause string) error {
	line := strings.Count(before, "\n") + 1
	return fmt.Errorf("line %d is %w: %s; type that line again and save the file as UTF-8", line, ErrNotText, cause)
}
