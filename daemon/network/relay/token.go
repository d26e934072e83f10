package relay

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// tokenPrefix begins every token. The digit is the format's version.
	tokenPrefix  = "lockstep-relay1-"
	checksumSize = 4
)

var errDamagedToken = errors.New("a part of the token is missing or mistyped")

// addressCharacters are those that the replicated state accepts.
var addressCharacters = regexp.MustCompile(`^[A-Za-z0-9._:\[\]-]+$`)

// CheckAddress returns an error unless address is a host:port at which nodes could dial a relay.
func CheckAddress(address string) error {
	host, _, _ := net.SplitHostPort(address) // Check reports a failure
	wellFormed := addressCharacters.MatchString(address) && addrbook.Check(addrbook.ThroughRelay(address)) == nil
	if !wellFormed || net.ParseIP(host).IsUnspecified() {
		return fmt.Errorf("%.80q is not a HOST:PORT that other machines can connect to", address)
	}
	return nil
}

// Token encodes r, including its secret.
func Token(r command.Relay) string {
	body := slices.Concat(r.Key[:], r.Secret[:], []byte(r.Address))
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(slices.Concat(body, checksum(body)))
}

// ParseToken decodes a result of Token, ignoring surrounding white space. Its errors never quote the secret.
func ParseToken(token string) (command.Relay, error) {
	var r command.Relay
	text, ok := strings.CutPrefix(strings.TrimSpace(token), tokenPrefix)
	if !ok {
		return r, fmt.Errorf("a relay's token begins with %s", tokenPrefix)
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(b) < len(r.Key)+len(r.Secret)+checksumSize {
		return r, errDamagedToken
	}
	body := b[:len(b)-checksumSize]
	if !bytes.HasSuffix(b, checksum(body)) {
		return r, errDamagedToken
	}
	copy(r.Key[:], body)
	copy(r.Secret[:], body[len(r.Key):])
	r.Address = string(body[len(r.Key)+len(r.Secret):])
	if r.Key.IsZero() {
		return command.Relay{}, errDamagedToken
	}
	if err := CheckAddress(r.Address); err != nil {
		return command.Relay{}, err
	}
	return r, nil
}

func checksum(body []byte) []byte {
	sum := id.Sum(append([]byte("lockstep 2026 relay token v1\x00"), body...))
	return sum[:checksumSize]
}
