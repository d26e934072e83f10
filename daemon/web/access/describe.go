package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Description is what a session may know about itself.
type Description struct {
	// Kind is "device" or "login".
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Person is the name of the person whose device this is, if it is one's.
	Person string `json:"person,omitempty"`
	// Change differs after a change to anything that the session sees.
	Change   string    `json:"change"`
	Problems []Problem `json:"problems"`
	Alerts   []Alert   `json:"alerts,omitempty"`
	Folders  []Folder  `json:"folders"`
}

// Problem is something that the user should know, in plain words. It names no path on a machine, and no other folder.
type Problem struct {
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
	// Conflict is the api.Conflict.ID of the conflict that the problem is, if it is one.
	Conflict string `json:"conflict,omitempty"`
}

// Folder is one folder of a session, with the rights to it.
type Folder struct {
	// Name is for requests. Title is that of a login's directory, if it has one.
	Name       string `json:"name"`
	Title      string `json:"title"`
	Write      bool   `json:"write"`
	UploadOnly bool   `json:"upload_only"`
	History    bool   `json:"history"`
	Links      bool   `json:"links"`
	// Private is true for a person's own folder. Only that has Bytes and Limit, which are as in api.Person.
	Private bool   `json:"private,omitempty"`
	Bytes   uint64 `json:"bytes,omitempty"`
	Limit   int64  `json:"limit,omitempty"`
}

const hintOpenOnComputer = "Open Lockstep on one of your computers to see what to do."

// Describe returns the session's folders, sorted by name after a person's own, and their problems. Its errors are like
// those of Do.
func (s *Session) Describe(ctx context.Context) (Description, error) {
	d, err := s.describe(ctx)
	if err != nil {
		return Description{}, s.shares.explain("session", err)
	}
	return d, nil
}

func (s *Session) describe(ctx context.Context) (Description, error) {
	all, err := s.accesses()
	if err != nil {
		return Description{}, err
	}
	slices.SortFunc(all, func(a, b *Access) int { return strings.Compare(a.sortKey(), b.sortKey()) })
	d := Description{Kind: "login", Name: cmp.Or(all[0].share.Label, all[0].share.Name), Problems: []Problem{}}
	var state []byte
	for _, a := range all {
		folder := Folder{
			Name: a.folder, Title: cmp.Or(a.title, "Shared files"),
			Write: a.share.Write, UploadOnly: a.share.UploadOnly, History: s.isDevice(), Links: s.isDevice(),
			Private: a.share.IsPerson(), Limit: a.share.Limit,
		}
		err := a.look(func(s *sight) error {
			state = fmt.Appendln(state, s.share.ID, s.changeMark())
			d.Problems = append(d.Problems, s.problems()...)
			if !folder.Private {
				return nil
			}
			totals, err := s.view.In(s.share.Folder).Totals()
			folder.Bytes = totals.Bytes
			return err
		})
		d.Folders = append(d.Folders, folder)
		if isNotFound(err) {
			gone := Problem{
				Message: "The folder that was shared with you has been deleted.",
				Hint:    "Ask whoever shared it.",
			}
			d.Problems = append(d.Problems, gone)
		} else if err != nil {
			return Description{}, err
		}
	}
	d.Change = id.Sum(state).String()
	if !s.shares.opts.HasLeader() {
		outage := Problem{
			Message: "Changes cannot be saved at the moment, and the files may be out of date.",
			Hint:    "This ends when enough of the computers that keep them are switched on and connected.",
		}
		if s.isPersonal() {
			outage.Hint = "If this lasts, ask whoever runs your server."
		}
		d.Problems = append(d.Problems, outage)
	}
	if s.isDevice() {
		d.Kind = "device"
	}
	if s.isPersonal() {
		err := s.describePerson(&d)
		return d, err
	}
	if s.isDevice() {
		status, err := s.shares.handlers.Status(ctx, api.StatusRequest{Background: true})
		if err != nil {
			return Description{}, err
		}
		d.Problems = append(d.Problems, problemsIn(status.AllProblems, d.Folders)...)
	}
	return d, nil
}

// sortKey orders folders by name, with a person's own folder first.
func (a *Access) sortKey() string {
	if a.share.IsPerson() {
		return ""
	}
	return a.folder
}

// problems returns those that history shows, whether or not this machine syncs the folder.
func (s *sight) problems() []Problem {
	if !s.share.Kind.SeesHistory() {
		return nil
	}
	problems, err := s.conflictProblem()
	s.tree.Fail(err)
	return problems
}

// problemsIn puts those of a machine's problems into words that concern folders. It uses none of their data.
func problemsIn(all api.Problems, folders []Folder) (problems []Problem) {
	for _, p := range all.Failing() {
		folder := p.Subject.Folder
		isOwn := slices.ContainsFunc(folders, func(f Folder) bool { return f.Name == folder })
		problem := Problem{Hint: hintOpenOnComputer}
		switch {
		case p.Severity == reason.SeverityWaiting, p.Code == reason.ConflictsOpen.Code(): // They have words of their own.
			continue
		case folder == "" && p.Severity == reason.SeverityPaused:
			problem.Message = "Syncing is paused on the computer that serves your files."
		case folder == "":
			problem.Message = "The computer that serves your files needs attention."
		case !isOwn:
			continue
		case p.Severity == reason.SeverityPaused:
			problem.Message = fmt.Sprintf("Syncing of %s is paused.", folder)
		case p.Reason.Is(reason.FolderProblem):
			problem.Message = fmt.Sprintf("%s is not in sync on all of your computers.", folder)
		default:
			problem.Message = fmt.Sprintf("%s needs attention.", folder)
		}
		if !slices.Contains(problems, problem) {
			problems = append(problems, problem)
		}
	}
	return problems
}

// changeMark returns a value that differs after a change to what the share sees.
func (s *sight) changeMark() string {
	if s.share.UploadOnly {
		return fmt.Sprint(s.share.Used)
	}
	head, err := s.view.In(s.share.Folder).Head()
	s.tree.Fail(err)
	if s.share.Root != entry.Root {
		return fmt.Sprint(s.access.memory.activity.lastChange(s, head.Revision))
	}
	folder, _, err := s.view.Folder(s.share.Folder)
	s.tree.Fail(err)
	return fmt.Sprint(head.Revision, folder.Purges)
}

// maxActivityScan limits the versions that lastChange reads. If there are more, it assumes a change.
const maxActivityScan = 50_000

// activity follows the changes in a login's directory, so that the login is not told of those outside. It is safe
// for concurrent use.
type activity struct {
	mu sync.Mutex // guards the fields below
	// read is the last revision that was examined. changed is what read was when a change was last found.
	read, changed id.Revision
}

func (a *activity) lastChange(s *sight, head id.Revision) id.Revision {
	a.mu.Lock()
	defer a.mu.Unlock()
	if head <= a.read {
		return a.changed
	}
	if a.read == 0 || s.hasChanged(a.read, head) {
		a.changed = head
	}
	a.read = head
	return a.changed
}

// hasChanged reports whether an entry has changed within the root, or has left it, after the revision since.
func (s *sight) hasChanged(since, head id.Revision) bool {
	if s.tree.LastWithdrawal() > since { // The tree does not say where.
		return true
	}
	examined := 0
	for position := range s.tree.Between(since+1, head) {
		examined++
		wasInside := s.share.Contains(s.tree.At(position.ID, since).Parent, s.tree.Head)
		if wasInside || s.contains(position.ID) || examined == maxActivityScan {
			return true
		}
	}
	return false
}
