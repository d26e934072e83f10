package ui

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

const (
	// codeLifetime is for a code that a program passes to a browser, and startCodeLifetime for one that a person
	// must first find in the log.
	codeLifetime      = 2 * time.Minute
	startCodeLifetime = 24 * time.Hour
	// minTokenLength is the length of 128 bits in base32.
	minTokenLength = 26
)

// authenticator issues and checks the token, login codes and signatures. Until there is a token,
// it accepts nothing. It is safe for concurrent use.
type authenticator struct {
	file string

	mu    sync.Mutex
	codes map[[sha256.Size]byte]time.Time // expiry by hash of the code
}

// token returns the current token, or "" if the file is missing, unreadable or truncated.
func (a *authenticator) token() string {
	data, err := atomicfile.ReadSmall(a.file)
	if token := strings.TrimSpace(string(data)); err == nil && len(token) >= minTokenLength {
		return token
	}
	return ""
}

// issue returns the token and a new login code. Replacing the token revokes all earlier codes and
// signatures.
func (a *authenticator) issue(reset bool, lifetime time.Duration) (token, code string, _ error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	token = a.token()
	if token == "" || reset {
		token = rand.Text()
		a.codes = nil
		if err := atomicfile.Write(a.file, []byte(token+"\n"), 0o600); err != nil {
			return "", "", fmt.Errorf("save the web UI's token: %w", err)
		}
	}
	if a.codes == nil {
		a.codes = map[[sha256.Size]byte]time.Time{}
	}
	maps.DeleteFunc(a.codes, func(_ [sha256.Size]byte, expiry time.Time) bool { return time.Now().After(expiry) })
	code = rand.Text()
	a.codes[sha256.Sum256([]byte(code))] = time.Now().Add(lifetime)
	return token, code, nil
}

// redeem uses up a login code. It returns the token, or "" if the code is not valid.
func (a *authenticator) redeem(code string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := sha256.Sum256([]byte(code))
	if time.Now().After(a.codes[key]) {
		return ""
	}
	delete(a.codes, key)
	return a.token()
}

// allows reports whether an Authorization header carries the token.
func (a *authenticator) allows(header string) bool {
	token := a.token()
	return token != "" && hmac.Equal([]byte(bearerOf(header)), []byte(token))
}

// signer returns the token, so that replacing it revokes all tickets.
func (a *authenticator) signer() signer { return signer(a.token()) }
