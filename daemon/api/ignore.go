package api

// IgnoreRulesRequest asks for the ignore file in the root of a folder on this node.
type IgnoreRulesRequest struct {
	Folder string `json:"folder"`
}

// SetIgnoreRulesRequest creates or replaces the ignore file in the root of a folder on this node.
type SetIgnoreRulesRequest struct {
	Folder string `json:"folder"`
	Text   string `json:"text"`
	// Version is the IgnoreRules.Version that Text is based on.
	Version string `json:"version"`
}

// IgnoreRules is the content of an ignore file on this node's disk.
type IgnoreRules struct {
	File string `json:"file"` // relative to the folder
	Text string `json:"text"`
	// Version is an opaque value that identifies Text. Both are empty if there is no file.
	Version string `json:"version"`
}
