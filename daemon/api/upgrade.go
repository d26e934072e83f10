package api

// OpUpgradeFinish raises the cluster's level to the highest that this daemon supports. That cannot be undone.
var OpUpgradeFinish = unary[UpgradeFinishRequest, UpgradeFinishResult](Operation{
	Name: "upgrade/finish", Timeout: quickTimeout,
	Summary: "Start using this version's new features, and shut out older versions",
	Web:     true,
})

// UpgradeFinishRequest finishes an upgrade.
type UpgradeFinishRequest struct {
	DryRun bool `json:"dry_run,omitempty"`
}

// UpgradeFinishResult says what finishing an upgrade means for the other machines.
type UpgradeFinishResult struct {
	// PreviousLevel equals Level if there was nothing to finish.
	PreviousLevel int `json:"previous_level"`
	Level         int `json:"level"`
	// LeftOut lists the machines that are not known to support Level. Unless they do, they stop syncing.
	LeftOut []MachineVersion `json:"left_out"`
	// Offline lists the upgraded machines that follow when they return.
	Offline []MachineVersion `json:"offline"`
	DryRun  bool             `json:"dry_run"`
}

// MachineVersion names a member and the version that it last reported, which is empty if it never did.
type MachineVersion struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}
