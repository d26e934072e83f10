package access

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// errProtected is part of every refusal of a name or a path. A client sees its text only if the state machine
// refuses a save that this package has let pass, because something has changed in between.
var errProtected = forbidden("This change involves a name that cannot be changed from here.")

// IsProtected reports whether err means that the share may not use a name or a path.
func IsProtected(err error) bool { return errors.Is(err, errProtected) }

// ruleTexts has a format for each rule, whose argument is the quoted path.
var ruleTexts = map[meta.PathRule]string{
	meta.RuleDepth:      "%s would be nested too deeply. A path can have at most " + fmt.Sprint(meta.MaxGuestDepth) + " levels.",
	meta.RuleLength:     "The path of %s would be too long. Use shorter names, or fewer levels.",
	meta.RuleSymlink:    "%s contains a symbolic link, which cannot be changed from here.",
	meta.RuleReserved:   "%s has a name that Lockstep reserves for itself.",
	meta.RuleIgnoreFile: "%s decides which files sync. Ignore files cannot be changed from here.",
	meta.RuleGit:        "%s is named like a Git repository or a part of one, which cannot be changed from here.",
	meta.RuleSidecar: "%s is named like part of a database, which cannot be changed from here. " +
		"Choose a name that ends differently.",
	meta.RuleSidecarPair: "%s and a name beside it would look like a database and its journal. Choose another name.",
	meta.RuleHook:        "%s is a hook or a setting that can run programs, so it cannot be changed from here.",
	meta.RuleMoveSize:    "%s has too many files to move at once. Move it in parts.",
}

// maxQuoted limits the bytes of a path in a message.
const maxQuoted = 300

func quoted(p id.Path) string {
	if p == "" {
		return "This folder"
	}
	if len(p) > maxQuoted {
		p = id.Path(p.Base())
	}
	return fmt.Sprintf("%.*q", maxQuoted, string(p))
}

// refusalText words r, whose path must be one that the client may know.
func refusalText(r meta.PathRefusal) string {
	text := fmt.Sprintf(ruleTexts[r.Rule], quoted(r.Path))
	if r.InMoved {
		return "This folder cannot be moved. " + text
	}
	return text
}

// nameRefusal is an errProtected with a text of its own.
type nameRefusal struct{ shown *publicError }

func (e nameRefusal) Error() string { return e.shown.text }

func (e nameRefusal) Unwrap() []error { return []error{e.shown, errProtected} }

func protectedError(text string) error { return nameRefusal{&publicError{http.StatusForbidden, text}} }

// paths returns the rules by which the state machine will judge the share's saves.
func (s *sight) paths() meta.GuestPaths {
	return s.share.PathsAt(s.access.shares.opts.Receiver.Level())
}

// explain returns the error for r, whose path starts at the top of the folder, or nil if r refuses nothing.
func (s *sight) explain(r meta.PathRefusal) error {
	if !r.Refuses() {
		return nil
	}
	if r.Rule == meta.RuleSymlink { // No share sees the names of symlinks.
		r.Path = r.Path.Dir()
	}
	if root := s.tree.Path(s.root.ID); r.Path.Below(root) {
		r.Path = r.Path.Rebase(root, "")
	} else {
		r.Path = ""
	}
	return protectedError(refusalText(r))
}

// invalidPath returns the error for a path that fails id.Path.Check.
func invalidPath(p id.Path) error {
	err := pathError(reason.DriveInvalidPath, p)
	var text string
	switch {
	case id.IsReserved(p.First()):
		text = refusalText(meta.PathRefusal{Rule: meta.RuleReserved, Path: id.Path(p.First())})
	case len(p) > id.MaxPath:
		text = refusalText(meta.PathRefusal{Rule: meta.RuleLength, Path: p})
	case len(p.Base()) > id.MaxComponent:
		text = fmt.Sprintf("The name %s is too long. Use a shorter one.", quoted(id.Path(p.Base())))
	default:
		return err
	}
	return errors.Join(nameRefusal{&publicError{http.StatusBadRequest, text}}, err)
}

// nameIgnored adds the name to the text of an error that says that one is ignored. It returns other errors unchanged.
// root is the path of the share's root, whose name and place the client may not know.
func nameIgnored(err error, root id.Path) error {
	failure, ok := errors.AsType[*reason.Error](err)
	if !ok || !failure.Reason.Is(reason.DriveIgnored) {
		return err
	}
	var name id.Path
	if ignored := id.Path(failure.Reason.Path); ignored.Below(root) {
		name = id.Path(ignored.Base())
	}
	return errors.Join(forbidden(quoted(name)+" is set to be ignored, so nothing was saved."), err)
}
