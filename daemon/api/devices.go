package api

import "time"

// Operations on devices, which are paired browsers and people's apps. A person's device has that person's folders. Any
// other is a share for each of its folders, and OpShareRemove takes one away from it. OpShareSet resumes either kind.
var (
	// OpDeviceAdd replaces an earlier device of that name, if it was never paired.
	OpDeviceAdd = unary[DeviceAddRequest, Pairing](Operation{
		Name: "device/add", Timeout: scanTimeout,
		Summary: "Create a code that pairs a browser, or a password for an app",
		Web:     true,
	})
	OpDeviceRemove = unary[DeviceRemoveRequest, RemovedDevice](Operation{
		Name: "device/rm", Timeout: quickTimeout,
		Summary: "Revoke a device",
		Web:     true,
	})
	OpDevices = unary[DevicesRequest, Devices](Operation{
		Name: "devices", Timeout: quickTimeout,
		Summary: "List the devices",
		Web:     true,
	})
)

// DeviceFolder is a folder that a device can read, with all its history.
type DeviceFolder struct {
	Name  string `json:"name"`
	Write bool   `json:"write"`
}

// Device describes an app, or a browser that is paired or, in GuestInvited, has an unused code.
type Device struct {
	// Name and Label are as in Guest. The Name of a person's device begins with theirs, as in "sam.phone".
	Name  string     `json:"name"`
	Label string     `json:"label,omitempty"`
	State GuestState `json:"state"`
	// Person is omitted for a device that has folders of its own. For a person's, Folders begins with the own folder.
	Person  string         `json:"person,omitempty"`
	Folders []DeviceFolder `json:"folders"`
	// PersonTitle is as in Guest.
	PersonTitle string `json:"person_title,omitempty"`
	// App is true for a password that works with WebDAV, and not in a browser.
	App bool `json:"app,omitempty"`
	// PausedAfterRestore is true for a Mac's app that this machine keeps paused, because it was restored from an older copy. The app
	// would delete the files that are missing here.
	PausedAfterRestore bool `json:"paused_after_restore,omitempty"`
	// AddedBy names the device through which the person added this one, if they did.
	AddedBy string `json:"added_by,omitempty"`
	// Lost is true for a revoked device whose loss has been reported.
	Lost bool `json:"lost,omitempty"`
	// Current is true for the device that is asking.
	Current bool `json:"current,omitempty"`
	// Links counts the links that it has made. They end with it, unless it is a person's.
	Links int `json:"links"`
	// PairBy is when the code stops working. It is omitted once the device is paired.
	PairBy      time.Time `json:"pair_by,omitzero"`
	Created     time.Time `json:"created"`
	CreatedBy   string    `json:"created_by"`
	LastContact time.Time `json:"last_contact,omitzero"`
}

// DeviceAddRequest asks for a pairing code, or for an app's password.
type DeviceAddRequest struct {
	Name string `json:"name"`
	// Person and Folders exclude each other.
	Person  string         `json:"person,omitempty"`
	Folders []DeviceFolder `json:"folders,omitempty"`
	// App needs Person.
	App bool `json:"app,omitempty"`
	// DryRun checks only that devices can be paired, and the name if there is one. The result has only Serving.
	DryRun bool `json:"dry_run,omitempty"`
}

// Pairing is a new device. Its code or password cannot be shown again.
type Pairing struct {
	Device
	Serving
	Code string `json:"code,omitempty"`
	// URL opens the page that redeems Code. For an app, it is the address for WebDAV.
	URL string `json:"url"`
	// User and Password replace Code for an app.
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	// AppLink signs Nextcloud's Android app in, as a link or a QR code. It contains Password.
	AppLink string `json:"app_link,omitempty"`
	// Fingerprint is as in PublicStatus. It is set if the site has signed its own certificate, which the device's user
	// must then compare and accept.
	Fingerprint string `json:"fingerprint,omitempty"`
}

// DeviceRemoveRequest revokes a device for good.
type DeviceRemoveRequest struct {
	// Name may lack the person's name in front, if Person is given or only one device is called that.
	Name   string `json:"name"`
	Person string `json:"person,omitempty"`
	// Lost also suspends the devices and links that were added through a person's device. It works for a device that
	// has been revoked already.
	Lost bool `json:"lost,omitempty"`
}

// RemovedDevice is a device that has just been revoked.
type RemovedDevice struct {
	Device
	// Suspended lists the devices and links that were suspended because the device is lost.
	Suspended []ShareName `json:"suspended_shares,omitempty"`
	// Warnings is as in ChangedShare.
	Warnings []SiteWarning `json:"warnings,omitempty"`
}

// DevicesRequest asks for all devices.
type DevicesRequest struct{}

// Devices lists the devices that are not revoked, sorted by name.
type Devices struct {
	Devices []Device `json:"devices"`
	// Removed has the revoked devices of people through which something was added that still works. They can still be
	// reported as lost. A thief could otherwise keep his links by removing the stolen device himself.
	Removed []Device `json:"removed,omitempty"`
}
