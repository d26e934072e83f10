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
	// codeLength gives 60 bits. The gateway never refuses a right secret, so only its length protects a code:
	// a million guesses a second for its ten minutes succeed less than once in a billion times.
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

// hashCode returns what is stored of a code. It forgives case, separators and look-alike letters.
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
