package reason

// What takes space on this machine, and what would free it. All have Folder and Bytes.
const (
	SpaceReflinked    Code = "space_reflinked"
	SpaceOlder        Code = "space_older"
	SpaceCached       Code = "space_cached"
	SpaceCopy         Code = "space_copy"
	SpaceCopyAuto     Code = "space_copy_auto"   // Nodes (the remaining keepers)
	SpaceCopyPinned   Code = "space_copy_pinned" // Nodes (the other keepers)
	SpaceCopyServer   Code = "space_copy_server" // Nodes (the machine to mark)
	SpaceCopyUpgrade  Code = "space_copy_upgrade"
	SpaceCopyReflink  Code = "space_copy_reflink"
	SpaceCopyHandover Code = "space_copy_handover" // Nodes (the successors)
	SpaceLeave        Code = "space_leave"         // Nodes (the other candidates)
	SpaceLeaveFewer   Code = "space_leave_fewer"   // Nodes, Count (the copies that remain)
	SpaceNowhereElse  Code = "space_nowhere_else"
	SpaceAwaited      Code = "space_awaited"
	SpaceAwaitsRoom   Code = "space_awaits_room"
	SpaceLow          Code = "space_low"       // Bytes is what must be freed.
	SpaceTooSmall     Code = "space_too_small" // Bytes is the size of the current files.
)

// What would be lost with a machine.
const (
	LosesNothing    Code = "loses_nothing"
	LosesEverything Code = "loses_everything" // There is no other copy of anything.
	LosesFiles      Code = "loses_files"      // Count, Bytes
	LosesVersions   Code = "loses_versions"   // Count, Bytes
	LosesUnsent     Code = "loses_unsent"
	// LossNeedsRemote follows the others if more would be lost without the remotes in Nodes.
	LossNeedsRemote Code = "loss_needs_remote"
	// LossIsBound explains why LosesFiles and LosesVersions are upper bounds.
	LossIsBound Code = "loss_is_bound"
	// SoleKeeper follows Replicated if one machine stores a folder's history.
	SoleKeeper Code = "sole_keeper"
)

// What a folder will need on this machine. TotalBytes is the room that there is.
const (
	NeedsNothing   Code = "needs_nothing"
	NeedsFiles     Code = "needs_files"       // Bytes, TotalBytes
	NeedsCopy      Code = "needs_copy"        // Bytes, TotalBytes
	NeedsBoth      Code = "needs_both"        // Bytes, TotalBytes
	NeedsMeanwhile Code = "needs_meanwhile"   // Bytes, Nodes (the expected keepers)
	FilesDoNotFit  Code = "files_do_not_fit"  // Bytes, TotalBytes
	CopyFillsDisk  Code = "copy_fills_disk"   // Bytes, TotalBytes
	CopyDoesNotFit Code = "copy_does_not_fit" // Bytes
)
