package site

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestOrderOfSites(t *testing.T) {
	online := api.Site{Audience: api.AudienceInternet, Online: true}
	bestFirst := []Site{
		{Site: online, server: true},
		{Site: online, self: true},
		{Site: online},
		{Site: api.Site{Audience: api.AudienceInternet}, server: true},
		{Site: api.Site{Audience: api.AudienceInternet}},
		{Site: api.Site{Audience: api.AudienceNetwork, Online: true}, server: true, self: true},
		{Site: api.Site{Audience: api.AudienceNetwork}},
		{Site: api.Site{Audience: api.AudienceMachine, Online: true}, server: true, self: true},
	}
	for i, worse := range bestFirst[1:] {
		if compare(bestFirst[i], worse) >= 0 {
			t.Errorf("%+v is not preferred to %+v", bestFirst[i], worse)
		}
	}
}
