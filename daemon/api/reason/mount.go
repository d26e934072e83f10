package reason

// Conditions of a mount.
var (
	// path: the directory that has the files.
	MountUnsaved = define3("mount_unsaved", folder, path, count, Message{
		Text:     "{count} files that were written through a mount of {folder:quoted} may not have been saved, and are kept in {path:plain}",
		Singular: "1 file that was written through a mount of {folder:quoted} may not have been saved, and is kept in {path:plain}",
		Advice:   "a program may not have finished writing, so compare before you copy anything back into the folder; then delete what was kept",
	})
	// as MountUnsaved
	MountIgnored = define3("mount_ignored", folder, path, count, Message{
		Text:     "{count} files were not saved because {folder:quoted} ignores them, and are kept in {path:plain}",
		Singular: "1 file was not saved because {folder:quoted} ignores it, and is kept in {path:plain}",
		Advice:   "move what you need out of that directory, and then delete it",
	})
	MountDisconnected  = define("mount_disconnected", Message{Text: "it could not reach the daemon"})
	MountRequestFailed = define2("mount_request_failed", unworded(path), text("error"), Message{
		Text: "a request has failed: {error:worded}",
	})
	// file: the file that has the data.
	MountNotSaved = define3("mount_not_saved", path, text("file"), cause, Message{
		Text:   "{path} was not saved, and its data is kept in {file}: {cause}",
		Advice: "copy that file back into the folder, and then delete it",
	})
	MountIncomplete = define2("mount_incomplete", folder, cause, Message{
		Text: "a change to {path} in a mount of {folder:quoted} is waiting for the rest of that file: {cause}",
		Advice: "keep the folder mounted, and the file is saved once it can be downloaded; " +
			"to give up the change, delete {detail}, which has only the changed parts",
		SetLater: []string{"path", "detail"},
	})
	MountWriteLost = define2("mount_write_lost", folder, path, Message{
		Text:     "a change that a program made to {path} in a mount of {folder:quoted} was lost: {cause}",
		Advice:   "check that file and make the change again; then mount the folder again to clear this message",
		SetLater: []string{"cause"},
	})
)
