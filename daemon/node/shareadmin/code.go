package shareadmin

import (
	"crypto/rand"
	"strings"
	"unicode"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// codeAlphabet is Crockford's base 32, which leaves out the letters that are mistaken for digits.
	codeAlphabet = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
	// codeLength is the number of characters in a pairing code, which gives 60 random bits. The gateway does not lock
	// out a correct code after wrong guesses, so only its length protects a code. A million guesses a second, for the
	// ten minutes that a code is valid, succeed less than once in a billion times.
	codeLength = 12
	codeGroup  = 4
	codeDomain = "lockstep pairing code v1\x00"
)

// newCode returns a pairing code such as "7K2M-9XQ4-HB0T".
func newCode() string {
	var random [codeLength]byte
	rand.Read(random[:]) // never fails: crypto/rand aborts the process instead
	var code strings.Builder
	for i, b := range random {
		if i > 0 && i%codeGroup == 0 {
			code.WriteByte('-')
		}
		code.WriteByte(codeAlphabet[int(b)%len(codeAlphabet)])
	}
	return code.String()
}

// hashCode returns the hash under which a pairing code is stored. It first normalizes the code, so that case, spaces,
// dashes and look-alike letters (O for 0, I or L for 1) make no difference.
func hashCode(typed string) id.Digest {
	code := strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r), unicode.Is(unicode.Dash, r):
			return -1
		case r == 'O':
			return '0'
		case r == 'I', r == 'L':
			return '1'
		}
		return r
	}, strings.ToUpper(typed))
	return id.Sum([]byte(codeDomain + code))
}
