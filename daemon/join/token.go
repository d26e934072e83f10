package join

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// TokenPrefix begins every token. The digit is the format's version.
	TokenPrefix = "lockstep1-"
	// MaxAddresses limits the number of addresses in a token. MaxAddress limits the length of
	// each, allowing for a 253-byte host name and a port.
	MaxAddresses = 8
	MaxAddress   = 261

	checksumLen = 4
	// maxToken is an upper bound on the length of an encoded token.
	maxToken = len(TokenPrefix) + (16+32+32+1+1+MaxAddresses*(2+MaxAddress)+checksumLen)*4/3 + 4
)

// checksumDomain separates the checksum from every other hash.
const checksumDomain = "lockstep 2026 join token v1\x00"

// ErrBadToken means that a token is truncated, mistyped or in an unsupported format.
var ErrBadToken = errors.New("not a valid join token")

// Secret is a token's single-use secret. It is redacted in logs, and the cluster stores only
// its hash.
type Secret [32]byte

// NewSecret returns a random secret.
func NewSecret() (s Secret) {
	rand.Read(s[:]) // never fails: crypto/rand aborts the process instead
	return s
}

// Hash returns the BLAKE3 hash that identifies the invite in the replicated state.
func (s Secret) Hash() id.Digest { return id.Sum(s[:]) }

// String implements fmt.Stringer and redacts the secret.
func (s Secret) String() string { return "(secret)" }

// GoString implements fmt.GoStringer and redacts the secret.
func (s Secret) GoString() string { return s.String() }

// LogValue implements slog.LogValuer and redacts the secret.
func (s Secret) LogValue() slog.Value { return slog.StringValue(s.String()) }

// Token allows one node to join a cluster. The package comment describes its encoding.
type Token struct {
	Cluster id.Cluster
	// Inviter is the node that created the token. The secret is sent only to this key.
	Inviter id.Node
	Secret  Secret
	// Role is informational. The role in the replicated invite is authoritative.
	Role meta.Role
	// Addresses lists the inviter's advertised host:port addresses in the order to try them.
	Addresses []string
}

// Check returns an error matching ErrBadToken if t is invalid.
func (t Token) Check() error {
	switch {
	case t.Cluster.IsZero():
		return fmt.Errorf("%w: no cluster", ErrBadToken)
	case t.Inviter.IsZero():
		return fmt.Errorf("%w: no inviter", ErrBadToken)
	case t.Role > meta.RoleLearner:
		return fmt.Errorf("%w: unknown role %d", ErrBadToken, t.Role)
	case len(t.Addresses) == 0 || len(t.Addresses) > MaxAddresses:
		return fmt.Errorf("%w: %d addresses, want 1 to %d", ErrBadToken, len(t.Addresses), MaxAddresses)
	}
	for _, a := range t.Addresses {
		if err := CheckAddress(a); err != nil {
			return fmt.Errorf("%w: %w", ErrBadToken, err)
		}
	}
	return nil
}

// CheckAddress returns an error unless a is a host:port in printable ASCII without spaces, with
// a non-empty host and a port from 1 to 65535.
func CheckAddress(a string) error {
	if len(a) > MaxAddress {
		return fmt.Errorf("address %.40q…: longer than %d bytes", a, MaxAddress)
	}
	for _, c := range []byte(a) {
		if c <= ' ' || c > '~' {
			return fmt.Errorf("address %q: not printable ASCII", a)
		}
	}
	host, port, err := net.SplitHostPort(a)
	if err != nil {
		return fmt.Errorf("address %q: want host:port", a)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" {
		return fmt.Errorf("address %q: want host:port with a port from 1 to 65535", a)
	}
	return nil
}

// String encodes the token, including its secret. It panics if Check fails.
func (t Token) String() string {
	if err := t.Check(); err != nil {
		panic(err)
	}
	var b bytes.Buffer
	b.Write(t.Cluster[:])
	b.Write(t.Inviter[:])
	b.Write(t.Secret[:])
	b.WriteByte(byte(t.Role))
	b.WriteByte(byte(len(t.Addresses)))
	for _, a := range t.Addresses {
		b.WriteByte(byte(len(a) >> 8))
		b.WriteByte(byte(len(a)))
		b.WriteString(a)
	}
	b.Write(checksum(b.Bytes()))
	return TokenPrefix + base64.RawURLEncoding.EncodeToString(b.Bytes())
}

// LogValue implements slog.LogValuer and omits the secret.
func (t Token) LogValue() slog.Value {
	return slog.GroupValue(slog.Any("inviter", t.Inviter), slog.Any("addresses", t.Addresses))
}

// ParseToken decodes a token, ignoring surrounding white space. All errors match ErrBadToken.
func ParseToken(s string) (Token, error) {
	s = strings.TrimSpace(s)
	if len(s) > maxToken {
		return Token{}, fmt.Errorf("%w: too long", ErrBadToken)
	}
	text, ok := strings.CutPrefix(s, TokenPrefix)
	if !ok {
		return Token{}, fmt.Errorf("%w: it does not begin with %s", ErrBadToken, TokenPrefix)
	}
	if strings.ContainsAny(text, "\r\n") { // the base64 decoder would ignore these
		return Token{}, fmt.Errorf("%w: it has a line break", ErrBadToken)
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil {
		return Token{}, fmt.Errorf("%w: %w", ErrBadToken, err)
	}
	if len(b) < checksumLen {
		return Token{}, fmt.Errorf("%w: it is truncated; copy the whole token", ErrBadToken)
	}
	body, sum := b[:len(b)-checksumLen], b[len(b)-checksumLen:]
	if !bytes.Equal(checksum(body), sum) {
		return Token{}, fmt.Errorf("%w: its checksum is wrong, so a part is missing or mistyped", ErrBadToken)
	}
	t, err := decodeToken(body)
	if err != nil {
		return Token{}, err
	}
	return t, t.Check()
}

func decodeToken(b []byte) (t Token, err error) {
	take := func(n int) []byte {
		if err != nil || len(b) < n {
			err = fmt.Errorf("%w: it is truncated; copy the whole token", ErrBadToken)
			return make([]byte, n)
		}
		out := b[:n]
		b = b[n:]
		return out
	}
	copy(t.Cluster[:], take(len(t.Cluster)))
	copy(t.Inviter[:], take(len(t.Inviter)))
	copy(t.Secret[:], take(len(t.Secret)))
	t.Role = meta.Role(take(1)[0])
	count := int(take(1)[0])
	if err != nil || count > MaxAddresses {
		return Token{}, fmt.Errorf("%w: malformed content", ErrBadToken)
	}
	for range count {
		n := take(2)
		length := int(n[0])<<8 | int(n[1])
		if length > MaxAddress {
			return Token{}, fmt.Errorf("%w: malformed content", ErrBadToken)
		}
		t.Addresses = append(t.Addresses, string(take(length)))
	}
	if err == nil && len(b) != 0 {
		err = fmt.Errorf("%w: unexpected trailing data", ErrBadToken)
	}
	return t, err
}

func checksum(b []byte) []byte {
	d := id.Sum(append([]byte(checksumDomain), b...))
	return d[:checksumLen]
}
