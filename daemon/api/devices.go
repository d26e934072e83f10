package api

import "time"

// Operations on devices, which are paired browsers. A device is a share for each of its folders, so OpShares lists
// it too, OpShareRemove takes one folder away from it, and OpShareSet resumes it.
var (
	// OpDeviceAdd replaces an earlier device of that name, if it was never paired.
	OpDeviceAdd = unary[DeviceAddRequest, Pairing](Operation{
		Name: "device/add", Timeout: scanTimeout,
		Summary: "Create a code that pairs a phone or another browser",
		Web:     true,
	})
	OpDeviceRemove = unary[DeviceRemoveRequest, RemovedDevice](Operation{
		Name: "device/rm", Timeout: quickTimeout,
		Summary: "Revoke a device and its links",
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

// Device describes a browser that is paired or, in GuestInvited, has an unused code.
type Device struct {
	// Name and Label are as in Guest.
	Name    string         `json:"name"`
	Label   string         `json:"label,omitempty"`
	State   GuestState     `json:"state"`
	Folders []DeviceFolder `json:"folders"`
	// Links counts the links that it has made, and that end with it.
	Links int `json:"links"`
	// PairBy is when the code stops working. It is omitted once the device is paired.
	PairBy      time.Time `json:"pair_by,omitzero"`
	Created     time.Time `json:"created"`
	CreatedBy   string    `json:"created_by"`
	LastContact time.Time `json:"last_contact,omitzero"`
}

// DeviceAddRequest asks for a pairing code.
type DeviceAddRequest struct {
	Name    string         `json:"name"`
	Folders []DeviceFolder `json:"folders"`
	// DryRun checks only that devices can be paired, and the name if there is one. The result has only Serving.
	DryRun bool `json:"dry_run,omitempty"`
}

// Pairing is a new device. Its code cannot be shown again.
type Pairing struct {
	Device
	Serving
	Code string `json:"code"`
	// URL opens the page that redeems Code.
	URL string `json:"url"`
}

// DeviceRemoveRequest revokes a device for good.
type DeviceRemoveRequest struct {
	Name string `json:"name"`
}

// RemovedDevice is a device that has just been revoked.
type RemovedDevice struct {
	Device
	// Warnings is as in ChangedShare.
	Warnings []SiteWarning `json:"warnings,omitempty"`
}

// DevicesRequest asks for all devices.
type DevicesRequest struct{}

// Devices lists the devices that are not revoked, sorted by name.
type Devices struct {
	Devices []Device `json:"devices"`
}
