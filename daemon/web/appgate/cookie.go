package appgate

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// maxHeads limits the folders that a cookie names, so that it stays below 4 KiB.
const maxHeads = 80

// head names one revision of a folder, and with it all earlier ones.
type head struct {
	Folder   id.Folder
	Revision id.Revision
	Hash     [8]byte
}

// cookie names the history that an app has been shown.
type cookie struct {
	era   string
	heads []head
}

// headsOf returns the newest revisions of a person's folders.
func headsOf(v *meta.View, folders []meta.Share) (heads []head, _ error) {
	for _, share := range folders {
		c, err := v.In(share.Folder).Head()
		if err != nil {
			return nil, err
		}
		heads = append(heads, head{Folder: share.Folder, Revision: c.Revision, Hash: [8]byte(c.Hash[:])})
	}
	return heads, nil
}

// encode returns the era, the heads and their signature, separated by dots.
func (c cookie) encode(key string) string {
	heads, _ := binary.Append(nil, binary.BigEndian, c.heads[:min(len(c.heads), maxHeads)]) // Their size is fixed.
	text := c.era + "." + base64.RawURLEncoding.EncodeToString(heads)
	return text + "." + sign(key, text)
}

func sign(key, text string) string {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(text))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil)[:16])
}

// parseCookie reports false unless text is a result of encode with the same key.
func parseCookie(text, key string) (cookie, bool) {
	parts := strings.Split(text, ".")
	if len(parts) != 3 || !hmac.Equal([]byte(parts[2]), []byte(sign(key, parts[0]+"."+parts[1]))) {
		return cookie{}, false
	}
	data, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil {
		return cookie{}, false
	}
	c := cookie{era: parts[0], heads: make([]head, len(data)/binary.Size(head{}))}
	_, err = binary.Decode(data, binary.BigEndian, c.heads)
	return c, err == nil
}

// isForgotten reports whether v lacks a revision that c names. A folder that was removed since has forgotten nothing.
func (c cookie) isForgotten(v *meta.View) (bool, error) {
	for _, h := range c.heads {
		folder, _, err := v.Folder(h.Folder)
		if err != nil {
			return false, err
		}
		if folder.Removed || h.Revision == 0 {
			continue
		}
		commit, found, err := v.In(h.Folder).Commit(h.Revision)
		if err != nil {
			return false, err
		}
		if !found || [8]byte(commit.Hash[:]) != h.Hash {
			return true, nil
		}
	}
	return false, nil
}
