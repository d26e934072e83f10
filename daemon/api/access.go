package api

import "reflect"

// Routing says how an operation's request names the folder that it concerns.
type Routing int

const (
	// NoFolder is for requests that name none.
	NoFolder Routing = iota
	// ByFolder is for requests with a string field called Folder, or with fields of type Target.
	ByFolder
	// ByName is for requests whose string field Name is the folder.
	ByName
)

// GuestAccess says how far an operation works on a folder that someone else shares with this machine.
type GuestAccess int

const (
	// GuestRefused is for operations that only the folder's owner may use.
	GuestRefused GuestAccess = iota
	// GuestAllowed is for operations that work for a guest as they do for a member.
	GuestAllowed
	// GuestEdits is for operations that change files. A guest who may not write can only preview them.
	GuestEdits
	// GuestAdapted is for operations that have a handler of their own in package guest.
	GuestAdapted
)

// Targets returns a Target for each field of the request that can name a folder. The Target is zero if the
// field is.
//
// It treats NoFolder like ByFolder. A declaration that lacks its Route therefore still sends the call to
// the share, and not to a folder of the same name in this machine's own cluster.
func (c *Call) Targets() []Target {
	folderField := "Folder"
	if c.Op.Route == ByName {
		folderField = "Name"
	}
	var all []Target
	request := reflect.ValueOf(c.Request).Elem()
	for _, field := range reflect.VisibleFields(request.Type()) {
		switch {
		case field.Type == reflect.TypeFor[Target]():
			all = append(all, request.FieldByIndex(field.Index).Interface().(Target))
		case field.Name == folderField && field.Type.Kind() == reflect.String:
			all = append(all, Target{Folder: request.FieldByIndex(field.Index).String()})
		}
	}
	return all
}
