package dav

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha3"
	"encoding/hex"
	"hash"
	"hash/adler32"
	"net/http"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/web/appmeta"
)

// errDamaged must not be a 412, which apps show as a conflict with a file on the server.
var errDamaged = &refusal{
	http.StatusBadRequest, "The file does not have the checksum or the length that was sent with it, so it was not saved. Send it again.",
}

const sha1Name = "SHA1"

// algorithms has all that Nextcloud's clients and rclone can name in OC-Checksum.
var algorithms = map[string]func() hash.Hash{
	sha1Name:   sha1.New,
	"MD5":      md5.New,
	"SHA256":   sha256.New,
	"SHA3-256": func() hash.Hash { return sha3.New256() },
	"ADLER32":  func() hash.Hash { return adler32.New() },
}

// verifier compares the data that is written to it with what the headers of an upload say about that.
type verifier struct {
	// sums is by the name of the algorithm.
	sums map[string]announcedSum
	// length is -1 if the client has not sent OC-Total-Length.
	length  int64
	written int64
}

type announcedSum struct {
	hash hash.Hash
	want string // in lower-case hexadecimal
}

// newVerifier passes over an algorithm that it does not know, so that a newer client can still upload.
func newVerifier(h http.Header) (*verifier, error) {
	length, err := totalLength(h)
	if err != nil {
		return nil, err
	}
	v := &verifier{sums: make(map[string]announcedSum), length: length}
	for checksum := range strings.FieldsSeq(strings.Join(h.Values("OC-Checksum"), " ")) {
		name, digits, _ := strings.Cut(strings.ToUpper(checksum), ":")
		_, isRepeated := v.sums[name]
		if digits == "" || isRepeated {
			return nil, errBadHeader
		}
		if newHash := algorithms[name]; newHash != nil {
			v.sums[name] = announcedSum{hash: newHash(), want: strings.ToLower(digits)}
		}
	}
	return v, nil
}

// totalLength returns the length of the whole file that a request is for, or -1 if it does not say.
func totalLength(h http.Header) (int64, error) {
	text := h.Get("OC-Total-Length")
	if text == "" {
		return -1, nil
	}
	length, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return 0, errBadHeader
	}
	return int64(length), nil
}

func (v *verifier) Write(p []byte) (int, error) {
	v.written += int64(len(p))
	for _, sum := range v.sums {
		sum.hash.Write(p)
	}
	return len(p), nil
}

// check must be called after the last Write.
func (v *verifier) check() error {
	if v.length >= 0 && v.written != v.length {
		return errDamaged
	}
	for _, sum := range v.sums {
		// The desktop client writes Adler-32 without leading zeros.
		if strings.TrimLeft(hex.EncodeToString(sum.hash.Sum(nil)), "0") != strings.TrimLeft(sum.want, "0") {
			return errDamaged
		}
	}
	return nil
}

// checksum returns the SHA-1 of the data, if the client has sent one.
func (v *verifier) checksum() (_ appmeta.Checksum, ok bool) {
	sum, ok := v.sums[sha1Name]
	if !ok {
		return appmeta.Checksum{}, false
	}
	return appmeta.Checksum(sum.hash.Sum(nil)), true
}

// formatChecksum returns the form that OC-Checksum and the property checksums have.
func formatChecksum(sum appmeta.Checksum) string { return sha1Name + ":" + hex.EncodeToString(sum[:]) }
