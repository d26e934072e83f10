package dav

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// supportedLocks is the value of the property supportedlock.
const supportedLocks = "<d:lockentry><d:lockscope><d:exclusive/></d:lockscope><d:locktype><d:write/></d:locktype></d:lockentry>" +
	"<d:lockentry><d:lockscope><d:shared/></d:lockscope><d:locktype><d:write/></d:locktype></d:lockentry>"

var errNoSuchLock = &refusal{http.StatusConflict, "This file has no such lock."}

// lock reserves a name without creating a file. A request without a body refreshes a lock.
func (c *call) lock(target *api.DriveEntry) error {
	body, err := io.ReadAll(c.r.Body)
	if err != nil {
		return errBadBody
	}
	if len(bytes.TrimSpace(body)) == 0 {
		return c.refreshLock()
	}
	wanted, err := parseLockInfo(body)
	if err != nil {
		return err
	}
	depth := c.depth()
	if depth != "0" && depth != depthInfinity {
		return errBadHeader
	}
	wanted.root = c.path
	wanted.isDeep = depth == depthInfinity
	wanted.duration = c.lockDuration()
	held, ok := c.locks.create(time.Now(), wanted)
	if !ok {
		return errLocked
	}
	c.w.Header().Set("Lock-Token", "<"+held.token+">")
	if target == nil {
		c.answerLock(http.StatusCreated, held)
	} else {
		c.answerLock(http.StatusOK, held)
	}
	return nil
}

// parseLockInfo returns a lock with the scope and the owner that the body of a LOCK asks for.
func parseLockInfo(body []byte) (lock, error) {
	var doc struct {
		XMLName   xml.Name  `xml:"lockinfo"`
		Exclusive *struct{} `xml:"lockscope>exclusive"`
		Shared    *struct{} `xml:"lockscope>shared"`
		Write     *struct{} `xml:"locktype>write"`
		Owner     struct {
			Text string `xml:",chardata"`
			Href string `xml:"href"`
		} `xml:"owner"`
	}
	if err := unmarshalXML(body, &doc); err != nil {
		return lock{}, errBadBody
	}
	isShared := doc.Shared != nil
	isExclusive := doc.Exclusive != nil
	if isShared == isExclusive || doc.Write == nil {
		return lock{}, errBadBody
	}
	// The owner is written anew, because the request's XML may use prefixes that the answer does not declare.
	owner := escape(doc.Owner.Text)
	if doc.Owner.Href != "" {
		owner = "<d:href>" + escape(doc.Owner.Href) + "</d:href>"
	}
	return lock{isShared: isShared, ownerXML: owner}, nil
}

// lockDuration returns the first time that the request asks for, up to maxLockSeconds.
func (c *call) lockDuration() time.Duration {
	asked, _, _ := strings.Cut(c.r.Header.Get("Timeout"), ",")
	seconds, err := strconv.ParseUint(strings.TrimPrefix(asked, "Second-"), 10, 32)
	if err != nil || seconds > maxLockSeconds {
		seconds = maxLockSeconds
	}
	return time.Duration(seconds) * time.Second
}

func (c *call) refreshLock() error {
	lists, err := parseIf(c.r.Header.Get("If"))
	if err != nil {
		return err
	}
	if len(lists) != 1 || len(lists[0].terms) != 1 {
		return errBadHeader
	}
	held, ok := c.locks.refresh(time.Now(), lists[0].terms[0].token, c.lockDuration())
	if !ok {
		return errPrecondition
	}
	c.answerLock(http.StatusOK, held)
	return nil
}

func (c *call) answerLock(status int, l lock) {
	scope := "exclusive"
	if l.isShared {
		scope = "shared"
	}
	depth := "0"
	if l.isDeep {
		depth = depthInfinity
	}
	c.answerXML(status, fmt.Sprintf(`<d:prop xmlns:d="DAV:"><d:lockdiscovery><d:activelock>`+
		`<d:locktype><d:write/></d:locktype><d:lockscope><d:%s/></d:lockscope><d:depth>%s</d:depth>`+
		`<d:owner>%s</d:owner><d:timeout>Second-%d</d:timeout>`+
		`<d:locktoken><d:href>%s</d:href></d:locktoken><d:lockroot><d:href>%s</d:href></d:lockroot>`+
		`</d:activelock></d:lockdiscovery></d:prop>`,
		scope, depth, l.ownerXML, l.duration/time.Second, l.token, escape(c.href(l.root))))
}

func (c *call) unlock(*api.DriveEntry) error {
	token, rest, ok := cutEnclosed(c.r.Header.Get("Lock-Token"), "<", ">")
	if !ok || rest != "" {
		return errBadHeader
	}
	if !c.locks.release(time.Now(), token) {
		return errNoSuchLock
	}
	c.w.WriteHeader(http.StatusNoContent)
	return nil
}
