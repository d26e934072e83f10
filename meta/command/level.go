package command

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// addition is a command, a field or a value that machines below some level cannot read, or would misunderstand.
type addition struct {
	level  level.Level
	usedBy func(Command) bool
}

// additions lists all that commands have gained since level.Floor.
var additions = []addition{
	{level.Household, setsServer},
	{level.Household, setsAutoCopies},
	{level.Household, describesDisk},
	{level.Household, setsRemovable},
	{level.Reach, setsPublicURL},
	{level.Reach, setsRelay},
	{level.Devices, concernsDevice},
	{level.Devices, narrowsLogin},
	{level.Devices, labelsShare},
	{level.Desktop, namesDirectory},
	{level.Witness, checksPaths},
	{level.Witness, doubtsIdentity},
	{level.People, concernsPerson},
	{level.People, renewsFingerprints},
	{level.People, setsSole},
	{level.Aside, setsAside},
}

func setsServer(c Command) bool {
	switch c := c.(type) {
	case NodeCmd:
		return c.Op == NodeSetServer || c.Record.Server
	case ClusterCmd:
		return c.First.Server
	}
	return false
}

func setsAutoCopies(c Command) bool {
	folder, ok := c.(FolderCmd)
	return ok && folder.Options[OptionCopies] == CopiesAuto
}

func describesDisk(c Command) bool {
	keeper, ok := c.(KeeperCmd)
	if !ok {
		return false
	}
	return keeper.Op == KeeperDescribe || keeper.Keeper.Disk != Disk{}
}

func setsRemovable(c Command) bool {
	cmd, ok := c.(KeeperCmd)
	return ok && cmd.Keeper.Removable
}

func setsSole(c Command) bool {
	cmd, ok := c.(KeeperCmd)
	return ok && cmd.Keeper.Sole
}

func setsPublicURL(c Command) bool {
	switch c := c.(type) {
	case NodeCmd:
		return c.Op == NodeSetPublicURL || c.Record.PublicURL != ""
	case ClusterCmd:
		return c.First.PublicURL != ""
	}
	return false
}

func setsRelay(c Command) bool {
	_, ok := c.(RelayCmd)
	return ok
}

func concernsDevice(c Command) bool {
	share, ok := c.(ShareCmd)
	if !ok {
		return false
	}
	switch share.Op {
	case DeviceAdd, DevicePair, DeviceRevoke:
		return true
	}
	return share.Kind == ShareDevice || share.Maker != ShareID{} || len(share.Grants) > 0 || !share.Secret.IsZero()
}

func narrowsLogin(c Command) bool {
	share, ok := c.(ShareCmd)
	return ok && share.Kind == ShareLogin && share.Root != entry.Root
}

func labelsShare(c Command) bool {
	share, ok := c.(ShareCmd)
	return ok && share.Label != ""
}

func namesDirectory(c Command) bool {
	folder, ok := c.(FolderCmd)
	return ok && folder.Options[OptionDirectory] != ""
}

func checksPaths(c Command) bool {
	save, ok := c.(GuestCommitCmd)
	return ok && save.CheckPaths
}

func doubtsIdentity(c Command) bool {
	var changes []entry.Change
	switch c := c.(type) {
	case CommitCmd:
		changes = c.Changes
	case GuestCommitCmd:
		changes = c.Changes
	}
	return slices.ContainsFunc(changes, func(x entry.Change) bool { return x.Doubtful })
}

func concernsPerson(c Command) bool {
	share, ok := c.(ShareCmd)
	if !ok {
		return false
	}
	switch share.Op {
	case PersonAdd, PersonGrant, PersonAddDevice, PersonMount, PersonRenew:
		return true
	}
	hasNewKind := share.Kind == SharePerson || share.Kind.IsCredential()
	namesOther := share.Person != ShareID{} || share.By != ShareID{}
	setsLimit := share.Limit != 0 || share.Set&SetLimit != 0
	return hasNewKind || namesOther || setsLimit || share.Mount != "" || share.Lost
}

func renewsFingerprints(c Command) bool {
	commit, ok := c.(CommitCmd)
	return ok && commit.Renew
}

func setsAside(c Command) bool {
	commit, ok := c.(CommitCmd)
	return ok && commit.Origin == OriginSetAside
}

// Requires returns the lowest level at which c may be queued or sent.
func Requires(c Command) level.Level {
	required := level.Floor
	for _, a := range additions {
		if a.usedBy(c) {
			required = max(required, a.level)
		}
	}
	return required
}
