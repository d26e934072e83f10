package reach

import (
	"net/netip"
	"strings"
)

// Problem is a certificate authority's account of a failure. See RFC 8555, section 6.7.
type Problem struct{ Type, Detail string }

// outcome is how far a validation got.
type outcome int

const (
	unrelated outcome = iota // such as a rate limit
	noAddress
	noConnection
	wrongAnswer
	noHandshake // noConnection or wrongAnswer
)

// outcome classifies p. The phrases are those of Pebble, whose types say less than the RFC allows.
func (p Problem) outcome() outcome {
	switch strings.TrimPrefix(p.Type, "urn:ietf:params:acme:error:") {
	case "dns":
		if !strings.Contains(p.Detail, "CAA") {
			return noAddress
		}
	case "connection":
		return noConnection
	case "tls":
		return wrongAnswer
	case "malformed":
		if strings.Contains(p.Detail, "Could not resolve") {
			return noAddress
		}
	case "unauthorized": // also the type of problems with the account
		if strings.Contains(p.Detail, "Failed to connect") {
			return noHandshake
		}
		if strings.Contains(p.Detail, "tls-alpn-01") {
			return wrongAnswer
		}
	}
	return unrelated
}

// tried returns the first IP address that p mentions, which is invalid if there is none.
func (p Problem) tried() netip.Addr {
	for word := range strings.FieldsSeq(p.Detail) {
		word = strings.TrimSuffix(strings.Trim(word, `"(),.;`), ":")
		if ip, err := netip.ParseAddr(word); err == nil {
			return ip.WithZone("")
		}
		if at, err := netip.ParseAddrPort(word); err == nil {
			return at.Addr().WithZone("")
		}
	}
	return netip.Addr{}
}
