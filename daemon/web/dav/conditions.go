package dav

import (
	"net/http"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// maxConditions limits the terms of an If header.
const maxConditions = 64

// checkConditions returns an error unless the request's conditions hold for target, which is what its
// path has, and it has the token of every lock on the paths that it changes.
func (c *call) checkConditions(target *api.DriveEntry, changed ...id.Path) error {
	if !c.matchesHeaders(target) {
		return errPrecondition
	}
	lists, err := parseIf(c.r.Header.Get("If"))
	if err != nil {
		return err
	}
	if err := c.checkLists(lists); err != nil {
		return err
	}
	var tokens []string
	for _, list := range lists {
		for _, term := range list.terms {
			tokens = append(tokens, term.token)
		}
	}
	for _, path := range changed {
		if !c.locks.allows(time.Now(), path, tokens) {
			return errLocked
		}
	}
	return nil
}

// checkMatchAgain notices a change during an upload.
func (c *call) checkMatchAgain() error {
	isGiven := func(name string) bool { return len(c.r.Header.Values(name)) > 0 }
	if !isGiven("If-Match") && !isGiven("If-None-Match") && !isGiven("If-Unmodified-Since") {
		return nil
	}
	target, err := c.find(c.path)
	if err != nil {
		return err
	}
	if !c.matchesHeaders(target) {
		return errPrecondition
	}
	return nil
}

// matchesHeaders evaluates the conditions of plain HTTP. target is nil if there is none.
func (c *call) matchesHeaders(target *api.DriveEntry) bool {
	h := c.r.Header
	if tags := h.Values("If-None-Match"); c.hasTag(strings.ReplaceAll(strings.Join(tags, ","), "W/", ""), c.path, target) {
		return false
	}
	if tags := h.Values("If-Match"); len(tags) > 0 {
		return c.hasTag(strings.Join(tags, ","), c.path, target)
	}
	since, err := http.ParseTime(h.Get("If-Unmodified-Since"))
	if err != nil || target == nil {
		return true
	}
	return target.ModTime.Unix() <= since.Unix()
}

// hasTag reports whether a comma-separated list of entity tags includes that of target, which is at path.
func (c *call) hasTag(list string, path id.Path, target *api.DriveEntry) bool {
	if target == nil || list == "" {
		return false
	}
	own, err := c.describer.etagOf(path, *target)
	hasOwn := err == nil
	for tag := range strings.SplitSeq(list, ",") {
		tag = strings.TrimSpace(tag)
		isOwn := hasOwn && tag == own
		if isOwn || tag == "*" {
			return true
		}
	}
	return false
}

// ifList is one alternative of an If header. It holds if all of its terms do.
type ifList struct {
	resource string // a URL, or empty for that of the request
	terms    []ifTerm
}

// ifTerm has a lock token or an entity tag.
type ifTerm struct {
	not         bool
	token, etag string
}

// parseIf reads the header of RFC 4918, section 10.4.
func parseIf(header string) ([]ifList, error) {
	var lists []ifList
	var resource string
	budget := maxConditions
	for rest := strings.TrimSpace(header); rest != ""; rest = strings.TrimSpace(rest) {
		if tag, after, ok := cutEnclosed(rest, "<", ">"); ok {
			resource = tag
			rest = after
		}
		terms, after, ok := cutTerms(strings.TrimSpace(rest), budget)
		if !ok {
			return nil, errBadHeader
		}
		lists = append(lists, ifList{resource: resource, terms: terms})
		budget -= len(terms)
		rest = after
	}
	return lists, nil
}

// cutTerms reads one to limit terms in parentheses from the start of s.
func cutTerms(s string, limit int) (terms []ifTerm, rest string, ok bool) {
	rest, ok = strings.CutPrefix(s, "(")
	for ok && len(terms) < limit {
		var term ifTerm
		rest, term.not = strings.CutPrefix(strings.TrimSpace(rest), "Not")
		rest = strings.TrimSpace(rest)
		if strings.HasPrefix(rest, "[") {
			term.etag, rest, ok = cutEnclosed(rest, "[", "]")
		} else {
			term.token, rest, ok = cutEnclosed(rest, "<", ">")
		}
		terms = append(terms, term)
		if after, closed := strings.CutPrefix(strings.TrimSpace(rest), ")"); closed {
			return terms, after, ok
		}
	}
	return nil, "", false
}

func cutEnclosed(s, opening, closing string) (inside, rest string, ok bool) {
	rest, ok = strings.CutPrefix(s, opening)
	if !ok {
		return "", "", false
	}
	return strings.Cut(rest, closing)
}

// checkLists returns an error if there are lists and none of them holds.
func (c *call) checkLists(lists []ifList) error {
	if len(lists) == 0 {
		return nil
	}
	for _, list := range lists {
		holds, err := c.holds(list)
		if holds || err != nil {
			return err
		}
	}
	return errPrecondition
}

func (c *call) holds(list ifList) (bool, error) {
	path := c.path
	if list.resource != "" {
		var err error
		if path, err = c.resolve(list.resource); err != nil {
			return false, err
		}
	}
	target, err := c.find(path)
	if err != nil {
		return false, err
	}
	for _, term := range list.terms {
		matches := c.hasTag(term.etag, path, target) || c.locks.covers(time.Now(), term.token, path)
		if matches == term.not {
			return false, nil
		}
	}
	return true, nil
}
