package api

import "time"

// Operations on people. Each folder and each device of a person is a share, so OpShares lists them too, and OpShareSet
// resumes them.
var (
	// OpPersonAdd needs a server, which keeps the person's own folder.
	OpPersonAdd = unary[PersonAddRequest, AddedPerson](Operation{
		Name: "person/add", Timeout: scanTimeout,
		Summary: "Add a person, with a folder of their own and a code for their first device",
		Web:     true,
	})
	OpPersonSet = unary[PersonSetRequest, ChangedPerson](Operation{
		Name: "person/set", Timeout: scanTimeout,
		Summary: "Change a person's folders or their limit",
		Web:     true,
	})
	OpPersonRemove = unary[PersonRemoveRequest, ChangedPerson](Operation{
		Name: "person/rm", Timeout: quickTimeout,
		Summary: "End a person's devices and links, and keep their folder",
		Web:     true,
	})
	// OpRestored is for a server that went back in time. It renews the data fingerprints, and removes the files whose
	// content is lost from the folders that apps sync.
	OpRestored = unary[RestoredRequest, Restored](Operation{
		Name: "recover/restored", Timeout: scanTimeout,
		Summary: "Have people's apps send the files that a restored server lacks, and not delete them",
		Web:     true,
	})
	OpPeople = unary[PeopleRequest, People](Operation{
		Name: "people", Timeout: quickTimeout,
		Summary: "List the people",
		Web:     true,
	})
)

// DefaultFirstDevice is what OpPersonAdd calls a person's first device if the request does not name it.
const DefaultFirstDevice = "phone"

// Person describes someone who uses some of the folders through their devices, without having a machine.
type Person struct {
	// Name and Label are as in Guest.
	Name  string `json:"name"`
	Label string `json:"label,omitempty"`
	// Own is their own folder. Folders has the others, sorted by name.
	Own     PersonFolder   `json:"own"`
	Folders []PersonFolder `json:"folders"`
	// Files and Bytes count the current files of the own folder. Limit is the most that Bytes may become, or 0.
	Files uint64 `json:"files"`
	Bytes uint64 `json:"bytes"`
	Limit int64  `json:"limit"`
	// Devices is sorted by name.
	Devices []Device `json:"devices"`
	// Links counts the links that they have made, and that end with them.
	Links int `json:"links"`
}

// PersonFolder is a folder that a person can read, with all its history.
type PersonFolder struct {
	Name string `json:"name"`
	// Title is as in Folder.
	Title string `json:"title,omitempty"`
	Write bool   `json:"write"`
	// State is GuestActive or GuestSuspended, and GuestRevoked in the result of a removal.
	State GuestState `json:"state"`
	// Given is when the person got the folder, and GivenBy is the machine on which that was done.
	Given   time.Time `json:"given"`
	GivenBy string    `json:"given_by"`
}

// PersonAddRequest adds a person.
type PersonAddRequest struct {
	Name string `json:"name"`
	// Own names an existing folder that becomes their own. If it is empty, they get a new one that is named after them.
	Own string `json:"own,omitempty"`
	// Folders lists their other folders.
	Folders []DeviceFolder `json:"folders,omitempty"`
	// Limit is as in Person.
	Limit int64 `json:"limit,omitempty"`
	// Device names their first device, which gets a code. If it is empty, the name is "phone".
	Device string `json:"device,omitempty"`
}

// AddedPerson is a new person.
type AddedPerson struct {
	Person
	// Pairing is for their first device. It is omitted if no code could be made, and Warnings then says why.
	Pairing *Pairing `json:"pairing,omitempty"`
	// Warnings also says if there is no backup.
	Warnings []SiteWarning `json:"warnings,omitempty"`
}

// PersonSetRequest changes a person. What it does not name stays as it is.
type PersonSetRequest struct {
	Name string `json:"name"`
	// Folders are given to the person, or get the stated right if the person has them. That also ends their suspension.
	Folders []DeviceFolder `json:"folders,omitempty"`
	// Remove names the folders to take away.
	Remove []string `json:"remove,omitempty"`
	// Limit is in bytes, and 0 removes the limit.
	Limit *int64 `json:"limit,omitempty"`
}

// ChangedPerson is a person who has just been changed or removed.
type ChangedPerson struct {
	Person
	// EndedLinks counts the links that the change has revoked.
	EndedLinks int `json:"ended_links"`
	// Warnings is as in ChangedShare.
	Warnings []SiteWarning `json:"warnings,omitempty"`
}

// PersonRemoveRequest removes a person for good.
type PersonRemoveRequest struct {
	Name string `json:"name"`
}

// PeopleRequest asks for all people.
type PeopleRequest struct{}

// People lists the people who have not been removed, sorted by name.
type People struct {
	People []Person `json:"people"`
}

// RestoredRequest says that the server was restored to an earlier state.
type RestoredRequest struct{}

// Restored is the result of OpRestored.
type Restored struct {
	// Apps counts the apps that people have. If it is 0, nothing was changed.
	Apps int `json:"apps"`
	// Removed counts the files whose content was lost, and that were removed so that the apps send them again.
	Removed int `json:"removed"`
	// Incomplete is true if lost files may be left, because a machine is off, a folder is paused or suspended, or a
	// file has just changed.
	Incomplete bool `json:"incomplete,omitempty"`
	// Obstacle is set with Incomplete if a backup or a disk that may have the files could not be read. It says why.
	Obstacle string `json:"obstacle,omitempty"`
}
