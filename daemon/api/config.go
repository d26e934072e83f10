package api

// OpConfig covers only the settings of config.toml that apply without a restart. The others can run programs and
// open ports, so changing them takes access to the file.
//
// Every call makes the daemon and its shares use what the file now says, also one that sets nothing.
var OpConfig = unary[ConfigRequest, ConfigResult](Operation{
	Name: "config", Timeout: quickTimeout,
	Summary: "Show or change the settings of this machine that apply at once",
	Web:     true,
})

// ConfigRequest changes all the given settings, or none.
type ConfigRequest struct {
	// Set maps keys to values, such as "2 MiB/s" or "false".
	Set map[string]string `json:"set,omitempty"`
}

// ConfigResult has the values that are in effect, in the form of ConfigRequest.Set.
type ConfigResult struct {
	Values map[string]string `json:"values"`
}
