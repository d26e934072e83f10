package shareadmin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/history/linkroot"
	"github.com/lockstep-sync/lockstep/daemon/web/site"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// linkNameLength is the number of random characters in the generated name of a link.
const linkNameLength = 6

var kinds = map[command.ShareKind]api.ShareKind{
	command.ShareWithGuest: api.ShareKindGuest, command.ShareLogin: api.ShareKindLogin,
	command.ShareLink: api.ShareKindLink, command.ShareDevice: api.ShareKindDevice,
	command.SharePerson: api.ShareKindPerson, command.ShareBrowser: api.ShareKindDevice, command.ShareApp: api.ShareKindDevice,
}

// randomText returns 26 characters of lower-case base32, which have 130 random bits.
func randomText() string { return strings.ToLower(rand.Text()) }

// chooseSite returns the site (a machine that serves links and logins) whose URL a new link or login should use. It
// first catches up with the leader, because another machine may just have begun to serve.
func (s *Service) chooseSite(ctx context.Context) (site.Site, error) {
	if _, err := s.opts.Quorum.Freshness(ctx, true); err != nil {
		return site.Site{}, err
	}
	best, found, err := s.opts.Sites.Best()
	if err != nil {
		return site.Site{}, err
	}
	if !found {
		cause := reason.GatewayOff()
		return site.Site{}, reason.Because(cause, cause)
	}
	return best, nil
}

// contentOf returns the content that a site must have in order to serve the link or login that cmd adds. root is the
// shared file or directory, or zero for the whole folder. An upload-only share shows nothing, so it needs no content.
func (s *Service) contentOf(folder meta.Folder, root meta.Version, cmd command.ShareCmd) (site.Content, error) {
	if cmd.UploadOnly {
		return site.Content{}, nil
	}
	v := s.opts.Machine.View()
	defer v.Close()
	head, err := v.In(folder.ID).Head()
	if err != nil {
		return site.Content{}, err
	}
	shown := cmp.Or(cmd.Revision, head.Revision)
	content := site.Content{Folder: folder, Revision: shown, Past: shown < head.Revision}
	if root.Entry.Kind == entry.File {
		content.Revision = root.Revision
	}
	return content, nil
}

// addLogin is Add for a WebDAV login.
func (s *Service) addLogin(ctx context.Context, r api.ShareAddRequest) (api.ShareInvitation, error) {
	const op = "add login"
	var none api.ShareInvitation
	at, err := s.chooseSite(ctx)
	if err != nil {
		return none, err
	}
	folder, err := s.opts.Folders.ByName(r.Folder)
	if err != nil {
		return none, err
	}
	target := api.Target{Folder: r.Folder, Rel: r.Path}
	if r.UploadOnly {
		if err := s.ensureInbox(ctx, target); err != nil {
			return none, err
		}
	}
	root, err := s.loginRoot(ctx, op, target)
	if err != nil {
		return none, err
	}
	cmd := command.ShareCmd{
		Kind: command.ShareLogin, Root: root.ID, Write: r.Write || r.UploadOnly, UploadOnly: r.UploadOnly,
		AllowHooks: r.AllowHooks, Quota: r.Quota, Expires: r.Expires,
	}
	if cmd.Name, cmd.Label, err = shareNames(op, r.Name); err != nil {
		return none, err
	}
	content, err := s.contentOf(folder, root, cmd)
	if err != nil {
		return none, err
	}
	login, password, err := s.addWithSecret(ctx, op, r.Folder, cmd)
	if err != nil {
		return none, err
	}
	serving := s.opts.Sites.Await(ctx, at, content)
	return api.ShareInvitation{
		Guest: login, Serving: serving, URL: at.URL + "/dav/", User: login.Name, Password: password,
		BrowserURL: at.URL + "/",
	}, nil
}

// loginRoot returns the directory of a login, or zero for the whole folder.
func (s *Service) loginRoot(ctx context.Context, op string, target api.Target) (meta.Version, error) {
	if target.Rel == "" {
		return meta.Version{}, nil
	}
	// Commit local changes first, because the directory may have been created a moment ago. Ignore a failure, since
	// the directory may well be in history already.
	_ = s.opts.Flush(ctx, target)
	_, root, _, err := s.opts.Resolve(target, api.Rev{})
	switch {
	case isMissing(err):
		return root, reason.Errorf(reason.NoUploadDirectory(), "%s: there is no directory %s", op, target)
	case err != nil:
		return root, err
	case root.Entry.Kind != entry.Dir:
		return root, api.Usagef("%s: %s is not a directory; to share one file, make a link", op, target)
	}
	return root, nil
}

// ensureInbox creates the directory that is to receive uploads, unless the folder's history already has something at
// target.
func (s *Service) ensureInbox(ctx context.Context, target api.Target) error {
	lacksTarget := func() bool {
		_, _, _, err := s.opts.Resolve(target, api.Rev{})
		return isMissing(err)
	}
	// Commit local changes and look again before creating the directory, because the disk may already have something
	// at target. If that commit fails, create nothing. The caller then reports that the directory is missing, and no
	// queued change creates it unexpectedly later.
	if lacksTarget() && s.opts.Flush(ctx, target) == nil && lacksTarget() {
		return s.opts.MakeDirectory(ctx, target)
	}
	return nil
}

// Link handles api.OpShareLink.
func (s *Service) Link(ctx context.Context, r api.ShareLinkRequest) (api.ShareLink, error) {
	return s.link(ctx, r, command.ShareID{}, command.ShareID{})
}

// link makes a link. maker is zero if the owner is asking, and otherwise is the share of the device or person that is
// asking. by is as in command.ShareCmd.
func (s *Service) link(ctx context.Context, r api.ShareLinkRequest, maker, by command.ShareID) (api.ShareLink, error) {
	const op = "make link"
	var none api.ShareLink
	if err := checkLinkRequest(op, r); err != nil {
		return none, err
	}
	isOwner := maker == command.ShareID{}
	if r.DryRun {
		return s.previewLink(ctx, op, r, isOwner)
	}
	at, err := s.chooseSite(ctx)
	if err != nil {
		return none, err
	}
	// Create the directory only for the owner. A device must create it with a change of its own, so that the limits on
	// the device's changes apply.
	if r.UploadOnly && isOwner {
		if err := s.ensureInbox(ctx, r.Target); err != nil {
			return none, err
		}
	}
	subject, err := s.resolveLink(ctx, op, r, isOwner)
	if err != nil {
		return none, err
	}
	folder, root := subject.folder, subject.root
	cmd := s.linkCommand(r, root, subject.revision)
	cmd.Maker = maker
	cmd.By = by
	if cmd.Name, cmd.Label, err = s.linkNames(op, r.Name, maker); err != nil {
		return none, err
	}
	content, err := s.contentOf(folder, root, cmd)
	if err != nil {
		return none, err
	}
	link, secret, err := s.addWithSecret(ctx, op, folder.Name, cmd)
	if err != nil {
		return none, err
	}
	serving := s.opts.Sites.Await(ctx, at, content)
	if !subject.flushed && !r.UploadOnly && !content.Past {
		title := spelling.Title(folder.Name, folder.Directory())
		serving.Warn(reason.Sayingf("the link may not show this machine's latest changes to %s, because they have not synced yet",
			cmp.Or(title, folder.Name)).WithActions(action.ShowStatus()))
	}
	isFile := root.Entry.Kind == entry.File
	return api.ShareLink{Guest: link, Serving: serving, URL: at.URL + "/link/" + secret + "/", File: isFile}, nil
}

// linkSubject is the file or directory to which a link leads.
type linkSubject struct {
	folder meta.Folder
	root   meta.Version
	// revision is zero for a link that follows the head.
	revision id.Revision
	// flushed is false if this machine has changes that could not be committed.
	flushed bool
}

// resolveLink finds the subject of a link, and checks that r can be made to it.
func (s *Service) resolveLink(ctx context.Context, op string, r api.ShareLinkRequest, isOwner bool) (linkSubject, error) {
	// Commit local changes first, because the file may have been saved a moment ago. If that fails, as in a paused or
	// busy folder, the link is still made, to the version that history has. Skip this step for a device: it sees only
	// committed files anyway, and must not be able to keep this machine busy with scans.
	flushed := !isOwner || s.opts.Flush(ctx, r.Target) == nil
	folder, root, revision, err := s.opts.Resolve(r.Target, r.Rev)
	switch {
	case isMissing(err) && r.UploadOnly:
		return linkSubject{}, reason.Errorf(reason.NoUploadDirectory(), "%s: there is no directory %s", op, r.Target)
	case isMissing(err) && !flushed:
		return linkSubject{}, api.Failf("%s: %s has not synced", op, r.Target).
			WithHint("check the path, and try again when the folder is in sync").
			WithActions(action.Shell("lockstep wait %s", folder.Name).If("to wait for that").OnlyInTerminal())
	case err != nil:
		return linkSubject{}, err
	case root.Entry.Kind == entry.Symlink:
		return linkSubject{}, api.Usagef("%s: %s is a symlink; name the file or directory that it leads to", op, r.Target)
	case root.Purged:
		return linkSubject{}, api.Usagef("%s: the content of %s has been purged", op, r.Target)
	case r.UploadOnly && root.Entry.Kind != entry.Dir:
		return linkSubject{}, api.Usagef("%s: %s is a file; name a directory to receive the uploads", op, r.Target)
	}
	return linkSubject{folder: folder, root: root, revision: revision, flushed: flushed}, nil
}

// isMissing reports whether Options.Resolve has found the folder, but not the path.
func isMissing(err error) bool {
	failure, ok := errors.AsType[*reason.Error](err)
	if !ok {
		return false
	}
	return failure.Reason.Is(reason.PathNeverTracked) || failure.Reason.Is(reason.PathWasDeleted)
}

// linkNames returns the plain name and the label of a new link. The plain name is random unless the owner has chosen
// one. A name that a device has chosen becomes only the label; see DeviceLink.
func (s *Service) linkNames(op, written string, maker command.ShareID) (name, label string, err error) {
	generated := "link-" + randomText()[:linkNameLength]
	if written == "" {
		return generated, "", nil
	}
	name, label, err = shareNames(op, written)
	if err != nil {
		return "", "", err
	}
	if maker != (command.ShareID{}) {
		return generated, cmp.Or(label, name), nil
	}
	return name, label, nil
}

// linkCommand fills in the defaults of a link.
func (s *Service) linkCommand(r api.ShareLinkRequest, root meta.Version, revision id.Revision) command.ShareCmd {
	cmd := command.ShareCmd{
		Kind: command.ShareLink, Root: root.ID, Revision: revision,
		Write: r.UploadOnly, UploadOnly: r.UploadOnly, Quota: r.Quota, Expires: r.Expires,
	}
	if cmd.Expires.IsZero() && !r.NeverExpires {
		cmd.Expires = s.opts.Quorum.LeaderTime().Add(api.DefaultLinkLifetime).Truncate(time.Second)
	}
	if r.UploadOnly && r.Quota == 0 && !r.NoQuota {
		cmd.Quota = api.DefaultLinkQuota
	}
	return cmd
}

func checkLinkRequest(op string, r api.ShareLinkRequest) error {
	switch {
	case r.NeverExpires && !r.Expires.IsZero():
		return api.Usagef("%s: a link cannot both expire and never expire", op)
	case r.NoQuota && r.Quota != 0:
		return api.Usagef("%s: a link cannot both have a quota and have none", op)
	case r.UploadOnly && r.Rev != (api.Rev{}):
		return api.Usagef("%s: a revision cannot receive files; leave out @%s", op, r.Rev)
	case r.Quota != 0 && !r.UploadOnly:
		return api.Usagef("%s: a quota limits uploads, so it needs an upload-only link", op)
	}
	return nil
}

// addWithSecret generates the secret of a new login or link, fills in the rest of cmd, and commits it. Only the
// secret's hash is stored, so the returned secret cannot be retrieved later.
func (s *Service) addWithSecret(
	ctx context.Context, op, folderName string, cmd command.ShareCmd,
) (_ api.Guest, secret string, _ error) {
	if err := s.checkLimits(op, cmd.Quota, cmd.Expires); err != nil {
		return api.Guest{}, "", err
	}
	folder, earlier, exists, err := s.find(ctx, folderName, cmd.Name)
	if err != nil {
		return api.Guest{}, "", err
	}
	if exists {
		return api.Guest{}, "", nameInUse(op, folder.Name, earlier)
	}
	secret = randomText()
	cmd.Op = command.ShareAdd
	cmd.Folder = folder.ID
	cmd.Invitation = id.Sum([]byte(secret))
	rand.Read(cmd.ID[:]) // never fails: crypto/rand aborts the process instead
	rand.Read(cmd.Guest[:])
	share, err := s.commit(ctx, op, cmd)
	if err != nil {
		return api.Guest{}, "", err
	}
	return s.describe(folder.Name, share), secret, nil
}

func nameInUse(op, folder string, by meta.Share) error {
	return api.Failf("%s: %s already has a %s called %s", op, folder, kinds[by.Kind], by.Name).
		WithHint("choose another name").
		WithActions(action.RevokeShare(folder, by.Name).If("to free this one"))
}

// describeRoot fills in the fields of out that say which file or directory a link or login shows, at which revision,
// and whether that file or directory still exists.
func (s *Service) describeRoot(out *api.Guest, link meta.Share) {
	v := meta.SharedState{StateMachine: s.opts.Machine}.View()
	defer v.Close()
	tree := linkroot.Open(v, link)
	defer tree.Close() // Failures of the store are reported elsewhere.
	root, ok := linkroot.Find(v, tree, link, link.Root)
	out.Path = api.RawPath(tree.Path(root.ID))
	out.Revision = uint64(link.Revision)
	out.Gone = !ok
	out.Replaced = link.Replaced
}
