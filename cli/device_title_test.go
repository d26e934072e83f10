package cli

import (
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestDevicesNameTheirPersonAsWritten(t *testing.T) {
	t.Parallel()
	const plain = "name-47e9dd"
	phone := api.Device{
		Name: plain + ".phone", Person: plain, PersonTitle: "李明", AddedBy: plain + ".tablet",
		Folders: []api.DeviceFolder{{Name: plain}},
	}
	titles := folderTitles{plain: "李明"}
	pairing := api.Pairing{Device: phone}
	pairing.ServedBy = &api.Site{URL: "https://files.example.org"}
	var list strings.Builder
	if err := printDevices(&list, []api.Device{phone}, titles, nil); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		list.String(),
		explainPairing(pairing, titles),
		explainEarlierDevices(api.Devices{Removed: []api.Device{phone}}),
		explainRemovedDevice(api.RemovedDevice{Device: phone}, false),
	} {
		if strings.Contains(text, plain) || !strings.Contains(text, "李明's phone") {
			t.Errorf("the person is not named as written:\n%s", text)
		}
	}
}
