package api

// OpAutostart never stops or replaces the daemon that answers it. It also works before OpSetUp, but only to ask.
var OpAutostart = unary[AutostartRequest, Autostart](Operation{
	Name: "autostart", Timeout: quickTimeout,
	Summary: "Show or change whether Lockstep starts automatically",
	Web:     true,
})

// AutostartRequest turns autostart on or off. Without Enabled, it changes nothing.
type AutostartRequest struct {
	Enabled *bool `json:"enabled,omitempty"`
}

// AutostartState says what starts the daemon after a reboot.
type AutostartState string

// The values of Autostart.State.
const (
	AutostartOff   AutostartState = "off"
	AutostartLogin AutostartState = "login"
	AutostartBoot  AutostartState = "boot"
	// AutostartNeedsLogin is like AutostartLogin, on a server or a machine without a desktop, where nobody logs in.
	AutostartNeedsLogin AutostartState = "needs_login"
	// AutostartExternal leaves it to a container's runtime, a supervisor, or a unit that Lockstep did not install.
	AutostartExternal AutostartState = "external"
)

// Autostart describes whether the daemon starts automatically.
type Autostart struct {
	State AutostartState `json:"state"`
	// CanChange is true if OpAutostart can turn it on and off.
	CanChange bool `json:"can_change"`
	// Command is a shell command that remedies AutostartOff or AutostartNeedsLogin, if there is one.
	Command string `json:"command,omitempty"`
	// Supervised is true if a service manager or the like has started the running daemon.
	Supervised bool `json:"supervised"`
}
