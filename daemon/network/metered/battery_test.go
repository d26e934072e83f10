package metered

import (
	"testing"
	"testing/fstest"
)

func TestOnlyTheMachinesOwnBatteryMakesItPortable(t *testing.T) {
	t.Parallel()
	supplies := fstest.MapFS{
		"AC/type":               {Data: []byte("Mains\n")},
		"ups/type":              {Data: []byte("UPS\n")},
		"hidpp_battery_0/type":  {Data: []byte("Battery\n")},
		"hidpp_battery_0/scope": {Data: []byte("Device\n")},
	}
	if IsPortable(supplies) {
		t.Error("a desktop with a wireless mouse is portable")
	}
	supplies["BAT0/type"] = &fstest.MapFile{Data: []byte("Battery\n")}
	if !IsPortable(supplies) {
		t.Error("a laptop is not portable")
	}
}
