package access

import (
	"context"
	"errors"
	"net/http"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/history/conflicts"
	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// publicError is an error whose text a client may see.
type publicError struct {
	status int
	text   string
}

func (e *publicError) Error() string { return e.text }

// Is makes ErrSuspended match ErrEnded, so that whatever stops an ended share also stops a suspended one.
func (e *publicError) Is(target error) bool { return e == ErrSuspended && target == ErrEnded }

// Failures besides those with a drive code, such as reason.DriveNotFound.
var (
	// ErrDenied means that a name, a password or the secret of a link is wrong.
	ErrDenied error = &publicError{http.StatusUnauthorized, "The user name, password or link is wrong."}
	// ErrEnded means that the share has expired, or is revoked or suspended.
	ErrEnded error = &publicError{http.StatusGone, "This access has expired or was withdrawn."}
	// ErrSuspended is the ErrEnded of a share that works again once the owner resumes it.
	ErrSuspended error = &publicError{http.StatusGone, "This access is paused. Ask whoever runs the server to resume it."}
	// ErrOverQuota means that a change would exceed the share's quota.
	ErrOverQuota error = &publicError{http.StatusInsufficientStorage, "This would exceed the upload limit."}
	// ErrNotOffered means that a Session lacks an operation, or an option of one.
	ErrNotOffered = forbidden("This cannot be done from here.")
	// ErrUnavailable means that the request may work later.
	ErrUnavailable error = &publicError{http.StatusServiceUnavailable, "The server cannot do this at the moment. Try again later."}
)

// errAppMustWait is the answer to an app while this machine may show an older state than the app has seen.
var errAppMustWait = &publicError{
	http.StatusServiceUnavailable, "The server is checking that it has your newest files. Syncing continues afterwards.",
}

// Failures for a share that lacks the right to do something.
var (
	errForbidden   = forbidden("You may not make this change.")
	errSymlink     = forbidden("Symbolic links cannot be created or replaced from here.")
	errNoDownload  = forbidden("This login can only upload, so it cannot download files.")
	errOnlyAdds    = forbidden("This login can only upload, so it cannot delete or copy files.")
	errNotOwn      = forbidden("This login can only upload, so it can replace or rename only the files that it has uploaded.")
	errHiddenName  = forbidden("This login can only upload, so it cannot use names that start with a dot.")
	errNoHistory   = forbidden("This login cannot see earlier versions.")
	errNotUndoable = forbidden("This login can undo only its own changes, for an hour, while it still has the files.")
	errMoved       = forbidden("The file or its folder was moved meanwhile, so nothing was changed. Try again.")
)

func forbidden(text string) error { return &publicError{http.StatusForbidden, text} }

var (
	errNoLink         = &publicError{http.StatusNotFound, "You have no such link or device."}
	errLinksTooFast   = &publicError{http.StatusTooManyRequests, "You have made many links. Try again later."}
	errDevicesTooFast = &publicError{http.StatusTooManyRequests, "You have added many devices. Try again later."}
	errFolderFull     = &publicError{
		http.StatusInsufficientStorage,
		"Your folder is full, or has too little room for this. Delete some files, or ask whoever runs your server for more room.",
	}
	errNoFolder     = &publicError{http.StatusNotFound, "There is no such folder."}
	errDeviceName   = &publicError{http.StatusConflict, "This name is in use. Choose another."}
	errBadName      = &publicError{http.StatusBadRequest, "This name cannot be used. Choose a short one, such as Tablet."}
	errNoSite       = &publicError{http.StatusConflict, "The server is not set up for this. Ask whoever runs it."}
	errInvalid      = &publicError{http.StatusBadRequest, "The request is not valid."}
	errTooLong      = &publicError{http.StatusBadRequest, "This path is too long."}
	errNotInHistory = &publicError{http.StatusNotFound, "History does not have this version, or no longer does."}
	errPathGone     = &publicError{http.StatusNotFound, "This file or folder has been deleted or moved."}
	errPurged       = &publicError{http.StatusNotFound, "The content of this version has been erased."}
	errObstructed   = &publicError{http.StatusConflict, "Another file is in its place. Rename that first."}
)

var errInternal = &publicError{http.StatusInternalServerError, "Something went wrong on the server."}

var driveErrors = map[reason.Code]*publicError{
	reason.DriveNotFound.Code():     {http.StatusNotFound, "There is no such file or folder."},
	reason.DriveExists.Code():       {http.StatusPreconditionFailed, "This name is in use."},
	reason.DriveNotDirectory.Code(): {http.StatusConflict, "This path has a file where a folder is needed."},
	reason.DriveIsDirectory.Code():  {http.StatusMethodNotAllowed, "This path has a folder where a file is needed."},
	reason.DriveNotEmpty.Code():     {http.StatusConflict, "The folder is not empty."},
	reason.DriveTooMany.Code():      {http.StatusForbidden, "One request can delete or copy at most 20,000 files and folders. Do it in parts."},
	reason.DriveInvalidPath.Code():  {http.StatusBadRequest, "This name or path cannot be used."},
	reason.DriveReadOnly.Code():     {http.StatusForbidden, "You may not change files here."},
	reason.DriveIgnored.Code():      {http.StatusForbidden, "This name, or one inside this folder, is set to be ignored, so nothing was saved."},
	reason.DriveNoSpace.Code():      {http.StatusInsufficientStorage, "The server does not have enough free space."},
	reason.DrivePaused.Code():       {http.StatusServiceUnavailable, "The file cannot be read while syncing is paused."},
	reason.DriveUnavailable.Code():  {http.StatusServiceUnavailable, "The file is on a machine that cannot be reached. Try again later."},
	reason.DrivePurged.Code():       errPurged,
}

// sessionErrors replaces texts that may name machines or local paths.
var sessionErrors = map[reason.Code]*publicError{
	reason.UnknownFolder.Code():        errNoFolder,
	reason.NotInHistory.Code():         errNotInHistory,
	reason.UnknownSave.Code():          errNotInHistory,
	reason.RollbackIncomplete.Code():   errNotInHistory,
	reason.ContentPurged.Code():        errPurged,
	reason.PathObstructed.Code():       errObstructed,
	reason.PathNeverTracked.Code():     driveErrors[reason.DriveNotFound.Code()],
	reason.PathWasDeleted.Code():       errPathGone,
	reason.PathIsGone.Code():           errPathGone,
	reason.PathHadOtherName.Code():     {http.StatusNotFound, "This file or folder had another name at that time."},
	reason.AmbiguousTime.Code():        {http.StatusBadRequest, "Several versions match this time. Choose one of them."},
	reason.AlreadyDone.Code():          {http.StatusConflict, "This change has been made already."},
	reason.NotDeleted.Code():           {http.StatusConflict, "This file is not deleted."},
	reason.RollbackPreviewStale.Code(): {http.StatusConflict, "The files have changed since your preview. Try again."},
	reason.RollbackRenamed.Code():      {http.StatusConflict, "The folder has been renamed since. Undo that first."},
	reason.RollbackNotSent.Code():      {http.StatusConflict, "This version became a conflict copy. Open that instead."},
	reason.NoUploadDirectory.Code():    driveErrors[reason.DriveNotFound.Code()],
	reason.TooManyLinks.Code():         {http.StatusForbidden, "You have too many links. Revoke one first."},
	reason.TooManyDevices.Code():       {http.StatusForbidden, "You have too many devices. Remove one first."},
	reason.GuestNameTaken.Code():       errDeviceName,
	reason.NoTrustedSite.Code():        errNoSite,
	reason.GatewayOff.Code():           errNoSite,
	reason.NoSuchDevice.Code():         {http.StatusNotFound, "You have no such device."},
	reason.UndoTooLarge.Code(): {
		http.StatusForbidden, "This is too much to restore at once from here. Do it in parts, or ask whoever runs the server.",
	},
}

// conflictErrors has the words for the failures of a conflicts.Shared.
var conflictErrors = map[error]*publicError{
	conflicts.ErrNotOpen:    {http.StatusNotFound, "This conflict has already been resolved."},
	conflicts.ErrChanged:    {http.StatusConflict, "One of the versions has changed since you compared them. Look at them again."},
	conflicts.ErrImpossible: {http.StatusConflict, "This conflict cannot be resolved in this way. Choose another."},
}

// forClient returns an error that keeps nothing of err but its public text, and its code if that is a known one.
func forClient(err error) error {
	shown := public(err)
	e := api.Errorf(api.CodeFailed, "%w", shown)
	if IsProtected(err) {
		e = api.Errorf(api.CodeFailed, "%w", nameRefusal{shown})
	}
	if errors.Is(shown, ErrUnavailable) {
		e.Code = api.CodeNoQuorum
	}
	if code := codeOf(err); driveErrors[code] != nil || sessionErrors[code] != nil {
		e.Cause = reason.New(code)
	}
	return e
}

// keepFailure translates a failure to get the content that a share wants to bring back.
func keepFailure(err error) error {
	if _, isMissing := errors.AsType[*protocol.Refusal](err); isMissing {
		return pathError(reason.DriveUnavailable, "")
	}
	if errors.Is(err, spool.ErrNoSpace) {
		return pathError(reason.DriveNoSpace, "")
	}
	return err
}

// explainFull replaces ErrOverQuota for a person, who has a limit on their own folder but no quota.
func (a *Access) explainFull(err error) error {
	if errors.Is(err, ErrOverQuota) && a.share.Kind == command.SharePerson {
		return errors.Join(errFolderFull, err)
	}
	return err
}

// HTTPStatus returns the status for an error of this package. It is 500 for one that should be logged.
func HTTPStatus(err error) int { return public(err).status }

// PublicText returns sentences for an error of this package. They name no machine, and no path that the client may not know.
func PublicText(err error) string { return public(err).text }

func public(err error) *publicError {
	for _, temporary := range []error{cluster.ErrNoQuorum, context.DeadlineExceeded, context.Canceled} {
		if errors.Is(err, temporary) {
			err = errors.Join(err, ErrUnavailable)
		}
	}
	if api.CodeOf(err) == api.CodeNoQuorum {
		err = errors.Join(err, ErrUnavailable)
	}
	if e, ok := errors.AsType[*publicError](err); ok {
		return e
	}
	for cause, e := range conflictErrors {
		if errors.Is(err, cause) {
			return e
		}
	}
	if e := driveErrors[codeOf(err)]; e != nil {
		return e
	}
	if e := sessionErrors[codeOf(err)]; e != nil {
		return e
	}
	if api.CodeOf(err) == api.CodeUsage {
		return errInvalid
	}
	return errInternal
}

func codeOf(err error) reason.Code {
	if e, ok := errors.AsType[*reason.Error](err); ok {
		return e.Reason.Code
	}
	return ""
}

// pathError returns a failure with a drive code, such as reason.DriveNotFound.
func pathError(kind reason.Func1[string], p id.Path) error {
	return reason.Errorf(kind(string(p)), "%.200q: %s", string(p), driveErrors[kind.Code()].text)
}

// fromRefusal translates what a guest would be told. It returns other errors unchanged.
func fromRefusal(err error) error {
	refusal, ok := errors.AsType[*protocol.Refusal](err)
	if !ok {
		return err
	}
	switch refusal.Code {
	case protocol.Revoked, protocol.Expired:
		return ErrEnded
	case protocol.Suspended:
		return ErrSuspended
	case protocol.OverQuota:
		return ErrOverQuota
	case protocol.ReadOnly:
		return pathError(reason.DriveReadOnly, "")
	case protocol.NotVisible:
		return pathError(reason.DriveNotFound, "")
	case protocol.Forbidden:
		return errProtected
	}
	return errForbidden
}
