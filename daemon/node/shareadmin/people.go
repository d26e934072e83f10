package shareadmin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/share/sharename"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// maxPersonName is the longest plain name of a person in bytes. It leaves room for the names of their devices, which
// begin with it.
const maxPersonName = 32

// People handles the owner's operations on people. It is safe for concurrent use.
type People struct {
	opts   Options
	shares *Service
}

// NewPeople returns a People that makes its changes through shares.
func NewPeople(shares *Service) People { return People{opts: shares.opts, shares: shares} }

// wantedFolder is a folder that a request gives to a person.
type wantedFolder struct {
	meta.Folder
	write bool
}

func (f wantedFolder) usualMountName() string { return cmp.Or(titleOf(f.Folder), f.Name) }

// Add handles api.OpPersonAdd. It takes several commands, so it checks all that it can before the first.
func (p People) Add(ctx context.Context, r api.PersonAddRequest) (none api.AddedPerson, _ error) {
	const op = "add person"
	add, err := p.plan(ctx, op, r)
	if err != nil {
		return none, err
	}
	wanted, err := p.wantedFolders(op, add.Folder, r.Folders)
	if err != nil {
		return none, err
	}
	device := cmp.Or(r.Device, api.DefaultFirstDevice)
	if err := sharename.Check(device); err != nil {
		return none, api.Usagef("%s: their device has an invalid %w", op, err)
	}
	if add.Folder.IsZero() {
		if add.Folder, err = p.opts.CreateFolder(ctx, add.Name, directoryFor(add.Label)); err != nil {
			return none, fmt.Errorf("%s: create their folder: %w", op, err)
		}
	}
	person, err := p.shares.commit(ctx, op, add)
	if err != nil {
		return none, err
	}
	warnings, err := p.grant(ctx, op, person, wanted)
	if err != nil {
		return none, err
	}
	added, err := p.welcome(ctx, person, device)
	added.Warnings = append(added.Warnings, warnings...)
	return added, err
}

// plan checks a request, and returns the command that adds the person. Its Folder is zero if they need a new one.
func (p People) plan(ctx context.Context, op string, r api.PersonAddRequest) (cmd command.ShareCmd, err error) {
	cmd = command.ShareCmd{Op: command.PersonAdd, Kind: command.SharePerson, Limit: r.Limit}
	rand.Read(cmd.ID[:]) // never fails: crypto/rand aborts the process instead
	if cmd.Name, cmd.Label, err = shareNames(op, r.Name); err != nil {
		return cmd, err
	}
	if len(cmd.Name) > maxPersonName {
		return cmd, api.Usagef("%s: use a name of at most %d letters", op, maxPersonName)
	}
	if r.Limit < 0 {
		return cmd, api.Usagef("%s: a limit cannot be negative", op)
	}
	if _, err := p.opts.Quorum.Freshness(ctx, true); err != nil {
		return cmd, err
	}
	shares, err := p.shares.current()
	if err != nil {
		return cmd, err
	}
	if existing, exists := personCalled(shares, cmd.Name); exists {
		return cmd, api.Failf("%s: there is already a person called %s", op, r.Name).
			WithHint("choose another name").
			WithActions(action.AddDeviceFor("", shown(existing)).If("to give them a code for a new device"))
	}
	isServer := func(member command.NodeRecord) bool { return member.Server }
	if !slices.ContainsFunc(p.opts.Members.Records(), isServer) {
		return cmd, api.Failf("%s: their own folder needs a server to store it, and you have none", op).
			WithActions(action.MakeServer().If("for a machine that stays on"))
	}
	if r.Own == "" {
		// Never take an existing folder unasked. It may be that of an earlier person with the same name.
		if _, err := p.opts.Folders.ByName(cmd.Name); err == nil {
			return cmd, api.Failf("%s: there is already a folder called %s", op, r.Name).
				WithHint("choose another name").
				WithActions(action.AddOwner(cmd.Name, cmd.Name).If("to make that folder theirs"))
		}
		return cmd, nil
	}
	own, err := p.opts.Folders.ByName(r.Own)
	if err != nil {
		return cmd, err
	}
	for _, share := range shares {
		if share.Kind == command.SharePerson && share.Folder == own.ID {
			return cmd, api.Failf("%s: %s cannot be their own folder, because %s has it", op, own.Name, shown(share.Share)).
				WithHint("keep the files that several people need in another folder")
		}
	}
	cmd.Folder = own.ID
	if cmd.Label == "" {
		cmd.Label, err = p.formerLabel(cmd.Name, own)
	}
	return cmd, err
}

// formerLabel returns how the name was written when own last belonged to a person of that name, or "".
func (p People) formerLabel(name string, own meta.Folder) (string, error) {
	shares, err := cluster.Shares(p.opts.Machine)
	slices.SortFunc(shares, func(a, b cluster.NamedShare) int { return b.Created.Compare(a.Created) })
	var labels []string
	for _, share := range shares {
		if share.IsPerson() && share.Folder == own.ID {
			labels = append(labels, share.Label)
		}
	}
	// The record of the person may be gone, but a folder that was made for them has its directory named after them.
	if own.Person() == name {
		labels = append(labels, own.Directory())
	}
	for _, label := range labels {
		if sharename.Check(label) == nil && sharename.Plain(label) == name {
			return label, err
		}
	}
	return "", err
}

// directoryFor returns the value of command.OptionDirectory that gives a new own folder its person's name as written.
func directoryFor(label string) string {
	if spelling.IsDirectory(label) {
		return label
	}
	return ""
}

// wantedFolders looks up the folders that a request gives to the person whose own folder is own. It fails if one of
// them is another person's own.
func (p People) wantedFolders(op string, own id.Folder, requested []api.DeviceFolder) ([]wantedFolder, error) {
	shares, err := p.shares.current()
	if err != nil {
		return nil, err
	}
	var wanted []wantedFolder
	for _, r := range requested {
		folder, err := p.opts.Folders.ByName(r.Name)
		if err != nil {
			return nil, err
		}
		isRepeat := slices.ContainsFunc(wanted, func(w wantedFolder) bool { return w.ID == folder.ID })
		switch {
		case isRepeat:
			return nil, api.Usagef("%s: the folder %s is named twice", op, folder.Name)
		case folder.ID == own && !r.Write:
			return nil, api.Usagef("%s: a person can always change their own folder", op)
		}
		for _, share := range shares {
			if share.IsPerson() && share.Folder == folder.ID && folder.ID != own {
				return nil, api.Failf("%s: %s is the private folder of %s", op, folder.Name, share.Name).
					WithHint("keep the files that several people need in another folder")
			}
		}
		wanted = append(wanted, wantedFolder{Folder: folder, write: r.Write})
	}
	return wanted, nil
}

// grant gives a person folders, or changes their right to them and ends their suspension. It warns of each new one that
// their apps show under another name.
func (p People) grant(ctx context.Context, op string, person meta.Share, wanted []wantedFolder) ([]api.SiteWarning, error) {
	var notes api.Serving
	for _, folder := range wanted {
		cmd, err := p.grantCommand(person, folder)
		if err != nil {
			return nil, err
		}
		if _, err := p.shares.commit(ctx, op, cmd); err != nil {
			return nil, err
		}
		if cmd.Op == command.PersonGrant && cmd.Mount != folder.usualMountName() {
			notes.Warn(reason.MountNameTaken(folder.Name, shown(person), cmd.Mount))
		}
	}
	return notes.Warnings, nil
}

func (p People) grantCommand(person meta.Share, wanted wantedFolder) (command.ShareCmd, error) {
	if wanted.ID == person.Folder {
		return command.ShareCmd{Op: command.ShareSet, ID: person.ID, Resume: true}, nil
	}
	v := p.opts.Machine.View()
	defer v.Close()
	has, err := v.Shares().FoldersOf(person.ID)
	if err != nil {
		return command.ShareCmd{}, err
	}
	for _, share := range has {
		if share.Folder == wanted.ID {
			return command.ShareCmd{Op: command.ShareSet, ID: share.ID, Set: command.SetWrite, Write: wanted.write, Resume: true}, nil
		}
	}
	cmd := command.ShareCmd{
		Op: command.PersonGrant, Kind: command.SharePerson, Person: person.ID, Folder: wanted.ID, Write: wanted.write,
	}
	rand.Read(cmd.ID[:]) // never fails: crypto/rand aborts the process instead
	cmd.Mount, err = freeMountName(v, person, has, wanted.usualMountName())
	return cmd, err
}

func titleOf(f meta.Folder) string { return spelling.Title(f.Name, f.Directory()) }

// shown returns the name of a person, or of another share, as it was written.
func shown(share meta.Share) string { return spelling.Shown(share.Name, share.Label) }

// freeMountName returns the first of "TITLE", "TITLE (2)" and so on that is neither at the top of the person's own
// folder, nor the name of another of their folders. It ignores case, as Windows and macOS do. A folder that took the
// place of one of the person's directories would make their apps delete that directory's files.
func freeMountName(v *meta.View, person meta.Share, has []meta.Share, title string) (string, error) {
	taken := make(map[string]bool)
	for _, share := range has {
		taken[strings.ToLower(share.Mount)] = true
	}
	tree := v.In(person.Folder).Entries()
	for child := range tree.Children(entry.Root) {
		taken[strings.ToLower(tree.Head(child).Name)] = true
	}
	name := title
	for n := 2; taken[strings.ToLower(name)]; n++ {
		name = fmt.Sprintf("%s (%d)", title, n)
	}
	return name, tree.Err()
}

// welcome makes the code for a new person's first device, and says what the owner has yet to set up.
func (p People) welcome(ctx context.Context, person meta.Share, device string) (added api.AddedPerson, _ error) {
	var notes api.Serving
	pairing, err := p.shares.addToPerson(ctx, person, command.ShareID{}, api.DeviceAddRequest{Name: device})
	failure, hasReason := errors.AsType[*reason.Error](err)
	switch {
	case hasReason && failure.Reason.Is(reason.NoTrustedSite):
		notes.Warn(reason.PersonHasNoCode(shown(person), device))
	case err != nil:
		return added, fmt.Errorf("%s was added, but got no code for a device: %w", shown(person), err)
	default:
		added.Pairing = &pairing
	}
	if added.Person, err = p.describe(person.ID); err != nil {
		return added, err
	}
	others, err := p.outsidersOf(person)
	if err != nil {
		return added, err
	}
	warn := func(cause *reason.Reason) {
		cause.Title = added.Own.Title
		notes.Warn(cause)
	}
	if len(others) > 0 {
		warn(reason.OwnFolderIsShared(added.Own.Name, others))
	}
	if !p.hasBackup() {
		warn(reason.OwnFolderNotBackedUp(added.Own.Name))
	}
	added.Warnings = notes.Warnings
	return added, nil
}

// outsidersOf names the guests, logins, links and devices that had a folder before it became a person's own.
func (p People) outsidersOf(person meta.Share) (names []string, _ error) {
	shares, err := p.shares.current()
	for _, share := range shares {
		if share.Folder == person.Folder && share.Person != person.ID {
			names = append(names, share.Name)
		}
	}
	return names, err
}

func (p People) hasBackup() bool {
	v := p.opts.Machine.View()
	defer v.Close()
	return v.HasBackup()
}

// Set handles api.OpPersonSet.
func (p People) Set(ctx context.Context, r api.PersonSetRequest) (none api.ChangedPerson, _ error) {
	const op = "change person"
	person, err := p.shares.findPerson(ctx, op, r.Name)
	if err != nil {
		return none, err
	}
	if r.Limit != nil && *r.Limit < 0 {
		return none, api.Usagef("%s: a limit cannot be negative", op)
	}
	wanted, err := p.wantedFolders(op, person.Folder, r.Folders)
	if err != nil {
		return none, err
	}
	commands, err := p.removals(op, person, r.Remove, wanted)
	if err != nil {
		return none, err
	}
	if r.Limit != nil {
		commands = append(commands, command.ShareCmd{Op: command.ShareSet, ID: person.ID, Set: command.SetLimit, Limit: *r.Limit})
	}
	before, err := p.describe(person.ID)
	if err != nil {
		return none, err
	}
	for _, cmd := range commands {
		if _, err := p.shares.commit(ctx, op, cmd); err != nil {
			return none, err
		}
	}
	warnings, err := p.grant(ctx, op, person, wanted)
	if err != nil {
		return none, err
	}
	after, err := p.describe(person.ID)
	if err != nil {
		return none, err
	}
	changed := api.ChangedPerson{Person: after, EndedLinks: max(0, before.Links-after.Links)}
	if hasLostRights(before, after) {
		changed.Warnings = p.opts.Revocations.Await(ctx, person)
	}
	if len(wanted) > 0 && len(after.Devices) > 0 {
		changed.Warnings = append(changed.Warnings, p.shares.unserved(person.Kind)...)
	}
	changed.Warnings = append(changed.Warnings, warnings...)
	return changed, nil
}

// removals returns the commands that take the named folders away from a person. wanted has what the same request gives.
func (p People) removals(op string, person meta.Share, names []string, wanted []wantedFolder) ([]command.ShareCmd, error) {
	shares, err := p.shares.current()
	if err != nil {
		return nil, err
	}
	var commands []command.ShareCmd
	for _, name := range names {
		folder, err := p.opts.Folders.ByName(name)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(shares, func(share cluster.NamedShare) bool {
			return share.Kind == command.SharePerson && share.Person == person.ID && share.Folder == folder.ID
		})
		switch {
		case folder.ID == person.Folder:
			return nil, isOwnFolder(op, folder.Name, person)
		case slices.ContainsFunc(wanted, func(w wantedFolder) bool { return w.ID == folder.ID }):
			return nil, api.Usagef("%s: the folder %s cannot be both given and taken away", op, folder.Name)
		case i < 0:
			return nil, api.Failf("%s: %s does not have the folder %s", op, shown(person), folder.Name).WithActions(action.ShowPeople())
		}
		commands = append(commands, command.ShareCmd{Op: command.ShareRevoke, ID: shares[i].ID})
	}
	return commands, nil
}

func isOwnFolder(op, folder string, person meta.Share) error {
	return api.Failf("%s: %s is the own folder of %s", op, folder, shown(person)).
		WithActions(action.RemovePerson(person.Name).If("if they should lose their access too"))
}

// hasLostRights reports whether a person has lost a folder, or the right to change one.
func hasLostRights(before, after api.Person) bool {
	return slices.ContainsFunc(before.Folders, func(had api.PersonFolder) bool {
		i := slices.IndexFunc(after.Folders, func(has api.PersonFolder) bool { return has.Name == had.Name })
		if i < 0 {
			return true
		}
		return had.Write && !after.Folders[i].Write
	})
}

// Remove handles api.OpPersonRemove.
func (p People) Remove(ctx context.Context, r api.PersonRemoveRequest) (none api.ChangedPerson, _ error) {
	const op = "remove person"
	person, err := p.shares.findPerson(ctx, op, r.Name)
	if err != nil {
		return none, err
	}
	removed, err := p.describe(person.ID)
	if err != nil {
		return none, err
	}
	if _, err := p.shares.commit(ctx, op, command.ShareCmd{Op: command.ShareRevoke, ID: person.ID}); err != nil {
		return none, err
	}
	removed.Own.State = api.GuestRevoked
	for i := range removed.Folders {
		removed.Folders[i].State = api.GuestRevoked
	}
	for i := range removed.Devices {
		removed.Devices[i].State = api.GuestRevoked
	}
	return api.ChangedPerson{Person: removed, EndedLinks: removed.Links, Warnings: p.opts.Revocations.Await(ctx, person)}, nil
}

// findPerson returns the person with the given name, as the user has written it. It first catches up with the leader,
// because another machine may just have added them.
func (s *Service) findPerson(ctx context.Context, op, written string) (meta.Share, error) {
	if _, err := s.opts.Quorum.Freshness(ctx, true); err != nil {
		return meta.Share{}, err
	}
	shares, err := s.current()
	if err != nil {
		return meta.Share{}, err
	}
	person, exists := personCalled(shares, sharename.Plain(written))
	if !exists {
		return meta.Share{}, api.Failf("%s: no person is called %q", op, written).WithActions(action.ShowPeople())
	}
	return person, nil
}

func personCalled(shares []cluster.NamedShare, name string) (meta.Share, bool) {
	for _, share := range shares {
		if share.IsPerson() && share.Name == name {
			return share.Share, true
		}
	}
	return meta.Share{}, false
}

// List handles api.OpPeople. It needs no quorum.
func (p People) List(context.Context, api.PeopleRequest) (api.People, error) {
	people, err := p.describeAll(func(command.ShareID) bool { return true })
	out := api.People{People: []api.Person{}}
	for _, person := range people {
		out.People = append(out.People, *person)
	}
	slices.SortFunc(out.People, func(a, b api.Person) int { return strings.Compare(a.Name, b.Name) })
	return out, err
}

func (p People) describe(person command.ShareID) (api.Person, error) {
	people, err := p.describeAll(func(other command.ShareID) bool { return other == person })
	if err != nil {
		return api.Person{}, err
	}
	if people[person] == nil {
		return api.Person{}, api.Failf("the person has just been removed").WithActions(action.ShowPeople())
	}
	return *people[person], nil
}

// describeAll describes the people who match and have not been removed, by their IDs.
func (p People) describeAll(match func(person command.ShareID) bool) (map[command.ShareID]*api.Person, error) {
	shares, err := p.shares.current()
	if err != nil {
		return nil, err
	}
	people := make(map[command.ShareID]*api.Person)
	for _, share := range shares {
		if !share.IsPerson() || !match(share.ID) {
			continue
		}
		if people[share.ID], err = p.describeOwn(share); err != nil {
			return nil, err
		}
	}
	for _, share := range shares {
		person := people[share.Person]
		switch {
		case person == nil, share.IsPerson():
		case share.Kind == command.SharePerson:
			person.Folders = append(person.Folders, p.describeFolder(share))
		case share.Kind == command.ShareLink:
			person.Links++
		}
	}
	devices, err := deviceList{p.shares}.devices(func(device meta.Share) bool { return people[device.Person] != nil })
	for _, d := range devices {
		if person := people[d.share.Person]; person != nil {
			person.Devices = append(person.Devices, d.Device)
		}
	}
	return people, err
}

// describeOwn describes a person, without their other folders, their devices and their links.
func (p People) describeOwn(own cluster.NamedShare) (*api.Person, error) {
	person := &api.Person{
		Name: own.Name, Own: p.describeFolder(own), Limit: own.Limit, Folders: []api.PersonFolder{}, Devices: []api.Device{},
	}
	if sharename.Check(own.Label) == nil { // A compromised member could have stored any text.
		person.Label = own.Label
	}
	v := p.opts.Machine.View()
	defer v.Close()
	totals, err := v.In(own.Folder).Totals()
	person.Files = totals.Files
	person.Bytes = totals.Bytes
	return person, err
}

func (p People) describeFolder(share cluster.NamedShare) api.PersonFolder {
	out := api.PersonFolder{
		Name: share.FolderName, Write: share.Write, State: api.GuestState(share.State(p.opts.Quorum.LeaderTime()).String()),
		Given: share.Created, GivenBy: p.opts.Members.NameInHistory(share.CreatedBy),
	}
	if folder, err := p.opts.Folders.ByName(share.FolderName); err == nil {
		out.Title = titleOf(folder)
	}
	return out
}
