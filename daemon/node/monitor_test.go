package node

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/home/config"
)

func TestOnlyAChoiceOrAContainerPutsTheUIOnTheNetwork(t *testing.T) {
	for _, tt := range []struct {
		uiListen, uiURL, adminListen string
		want                         string
		onNetwork                    bool
	}{
		{},
		{adminListen: ":8000", want: ":8000", onNetwork: true},
		{uiListen: "network", want: ":7419", onNetwork: true},
		{uiListen: "network", uiURL: "https://example.org/", adminListen: ":8000", want: ":8000", onNetwork: true},
		{uiListen: "0.0.0.0:7418", adminListen: ":8000", want: "0.0.0.0:7418"},
		{uiListen: "off", adminListen: ":8000", want: "off"},
		{uiURL: "https://example.org/", adminListen: ":8000"}, // It must not become plain HTTP for every network.
	} {
		got, onNetwork := uiAddress(config.Config{UIListen: tt.uiListen, UIURL: tt.uiURL}, tt.adminListen)
		if got != tt.want || onNetwork != tt.onNetwork {
			t.Errorf("%+v: got %q, %v", tt, got, onNetwork)
		}
	}
}
