package api

// OpShareAudience names no share, so that a person may ask it too.
var OpShareAudience = unary[AudienceRequest, DirectoryAudience](Operation{
	Name: "share/audience", Timeout: quickTimeout,
	Summary: "Find out who can see what is put into a directory",
	Web:     true, Route: ByFolder,
})

// AudienceRequest names a directory of a folder.
type AudienceRequest struct {
	Folder string `json:"folder"`
	// Directory is its ID, or empty for the root.
	Directory string `json:"directory,omitempty"`
}

// DirectoryAudience says who can see a directory, apart from the machines and the person whose own folder it is in.
// A share that is suspended or not yet accepted counts, because it will show the directory later.
type DirectoryAudience struct {
	// Others is true if a person, a guest or a paired device has the folder.
	Others bool `json:"others"`
	// Link and Login are true if one of those shows the directory's current files.
	Link  bool `json:"link"`
	Login bool `json:"login"`
}
