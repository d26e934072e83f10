package clienthello

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"golang.org/x/crypto/cryptobyte"
)

// The numbers of RFC 8446.
const (
	recordHandshake     = 22
	messageClientHello  = 1
	extensionServerName = 0
	extensionALPN       = 16
	nameTypeHost        = 0
	versionAndRandom    = 34 // bytes
)

// Real clients stay far below these limits, which spare the handshake that follows thousands of allocations.
const (
	maxExtensions = 64
	maxProtocols  = 32
)

var errMalformed = errors.New("it is malformed")

// readHello reads only what routing needs, and leaves the other checks to the handshake. It does not use package tls,
// whose parser can be given so much work that one caller keeps all others from being accepted.
func readHello(r io.Reader) (Hello, error) {
	body, err := readMessage(bufio.NewReader(io.LimitReader(r, MaxSize)))
	if err != nil {
		return Hello{}, fmt.Errorf("read ClientHello: %w", err)
	}
	var hello Hello
	if !hello.parse(body) {
		return Hello{}, fmt.Errorf("read ClientHello: %w", errMalformed)
	}
	// The handshakes of our own protocols wait for no turn, so their cost is limited here.
	const maxOwnSize = 4 << 10
	if hello.IsLockstep() && len(body) > maxOwnSize {
		return Hello{}, fmt.Errorf("read ClientHello: %w", errMalformed)
	}
	return hello, nil
}

// readMessage returns the body of a ClientHello, which may span several records.
func readMessage(r io.Reader) (cryptobyte.String, error) {
	var header [5]byte // type, version and length
	var message []byte
	for {
		if _, err := io.ReadFull(r, header[:]); err != nil {
			return nil, err
		}
		size := int(binary.BigEndian.Uint16(header[3:]))
		start := len(message)
		if header[0] != recordHandshake || size == 0 || start+size > MaxSize {
			return nil, errMalformed
		}
		message = append(message, make([]byte, size)...)
		if _, err := io.ReadFull(r, message[start:]); err != nil {
			return nil, err
		}
		if message[0] != messageClientHello {
			return nil, errMalformed
		}
		var body cryptobyte.String
		if rest := cryptobyte.String(message[1:]); rest.ReadUint24LengthPrefixed(&body) {
			return body, nil
		}
	}
}

func (h *Hello) parse(body cryptobyte.String) bool {
	var session, ciphers, compression, extensions cryptobyte.String
	valid := body.Skip(versionAndRandom) &&
		body.ReadUint8LengthPrefixed(&session) &&
		body.ReadUint16LengthPrefixed(&ciphers) &&
		body.ReadUint8LengthPrefixed(&compression) &&
		body.ReadUint16LengthPrefixed(&extensions)
	for count := 0; valid && !extensions.Empty(); count++ {
		var kind uint16
		var data cryptobyte.String
		if count == maxExtensions || !extensions.ReadUint16(&kind) || !extensions.ReadUint16LengthPrefixed(&data) {
			return false
		}
		switch kind {
		case extensionServerName:
			valid = h.parseServerName(data)
		case extensionALPN:
			valid = h.parseProtocols(data)
		}
	}
	return valid
}

func (h *Hello) parseServerName(data cryptobyte.String) bool {
	var list, name cryptobyte.String
	var kind uint8
	if !data.ReadUint16LengthPrefixed(&list) || !list.ReadUint8(&kind) || !list.ReadUint16LengthPrefixed(&name) {
		return false
	}
	h.ServerName = strings.ToLower(string(name))
	return kind == nameTypeHost && list.Empty()
}

func (h *Hello) parseProtocols(data cryptobyte.String) bool {
	var list, name cryptobyte.String
	if !data.ReadUint16LengthPrefixed(&list) {
		return false
	}
	for !list.Empty() {
		if len(h.Protocols) == maxProtocols || !list.ReadUint8LengthPrefixed(&name) {
			return false
		}
		h.Protocols = append(h.Protocols, string(name))
	}
	return true
}
