package api

// OpJoin returns before any restart that joining requires.
var OpJoin = unary[JoinRequest, JoinResult](Operation{
	Name: "join", Timeout: joinTimeout,
	Summary: "Apply a join token to this node",
	Web:     true,
})

// JoinRequest applies a token to an existing node. A member of the token's cluster reconnects to
// it. A node that was removed from it, or that is alone in another cluster, joins as a new member
// and keeps its folders.
type JoinRequest struct {
	Token string `json:"token"`
	// Name, if set, is the name of the new member. The default is the node's current name.
	Name string `json:"name,omitempty"`
	// Folder is optional. If the node syncs Folder.Path, its Name and Prefer say how to merge it.
	Folder FolderAddRequest `json:"folder,omitzero"`
	// DryRun only reports the folders that the node would bring, without contacting the cluster.
	// The token must be for another cluster.
	DryRun bool `json:"dry_run,omitempty"`
}

// JoinOutcome says what a JoinRequest did.
type JoinOutcome string

const (
	// JoinUnchanged means that the token is for the node's own cluster, and was already used or
	// was created by the node itself.
	JoinUnchanged JoinOutcome = "unchanged"
	// JoinReconnected means that the node remains a member and has learned how to reach the others.
	JoinReconnected JoinOutcome = "reconnected"
	// JoinNewMember means that the node has joined as a new member.
	JoinNewMember JoinOutcome = "joined"
)

// JoinResult is the result of a JoinRequest.
type JoinResult struct {
	Outcome JoinOutcome `json:"outcome"`
	// ID is the node's ID once it has restarted.
	ID string `json:"id"`
	// PreviousHome is a home directory with the earlier history of a new member, and Folders names
	// the folders that it brings.
	PreviousHome string   `json:"previous_home,omitempty"`
	Folders      []string `json:"folders,omitempty"`
	// LeftBehind names the other folders, to which it has saved through a mount. They stay in PreviousHome.
	LeftBehind []string `json:"left_behind,omitempty"`
	// Paths maps each of Folders to its directory. It is set only in a dry run.
	Paths map[string]string `json:"paths,omitempty"`
}
