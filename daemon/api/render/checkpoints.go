package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// checkpointCauses says why a checkpoint was taken.
var checkpointCauses = table{
	reason.CheckpointPurge:     {text: "{nodes} purged {path} from {folder}"},
	reason.CheckpointPrune:     {text: "{nodes} pruned old revisions of {folder}"},
	reason.CheckpointDestroy:   {text: "{nodes} destroyed the folder {folder}"},
	reason.CheckpointKeeperEnd: {text: "{nodes} stopped this machine from keeping the history of {folder}"},
	reason.CheckpointRemoved:   {text: "{nodes} removed or replaced a machine"},
	reason.CheckpointRecover:   {text: "{nodes} recovered the cluster without its other machines"},
	reason.CheckpointSnapshot:  {text: "this machine caught up by replacing its history with that of another"},
	reason.CheckpointRejoin:    {text: "this machine set its history aside to rejoin the cluster"},
	reason.CheckpointOther:     {text: "other actions erased history"},
}
