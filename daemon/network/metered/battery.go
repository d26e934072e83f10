package metered

import (
	"io/fs"
	"path"
	"strings"
)

// PowerSupplies is the directory in which Linux lists batteries and chargers.
const PowerSupplies = "/sys/class/power_supply"

// IsPortable reports whether supplies, which is PowerSupplies, has a battery that runs the machine. Those of a mouse
// and of an uninterruptible power supply do not count.
func IsPortable(supplies fs.FS) bool {
	entries, _ := fs.ReadDir(supplies, ".")
	for _, supply := range entries {
		attribute := func(name string) string {
			data, _ := fs.ReadFile(supplies, path.Join(supply.Name(), name)) // Most have no scope.
			return strings.TrimSpace(string(data))
		}
		if attribute("type") == "Battery" && attribute("scope") != "Device" {
			return true
		}
	}
	return false
}
