package render

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

const (
	setUpRelay    = "run `lockstep relay serve` on a machine that has a public address"
	useRelayToken = "run `lockstep relay token` on the relay, and the line that it prints on this machine"
)

var relayMessages = table{
	reason.RelayConnecting: {text: "this machine is connecting to the relay at {detail}"},
	reason.RelayRegistered: {text: "this machine can be reached through the relay at {detail}"},
	reason.RelayUnreachable: {
		text: "this machine cannot reach the relay at {detail}",
		hint: "it keeps trying; if this machine is online, check that the relay is running and that its firewall " +
			"lets that TCP port in",
	},
	reason.RelayWrongKey: {
		text: "something other than your relay answers at {detail}",
		hint: "if this network has a sign-in page, open it; if the relay was set up anew, " + useRelayToken,
	},
	reason.RelayWrongSecret: {text: "the relay at {detail} has a new secret", hint: useRelayToken},
	reason.RelayFull: {
		text: "the relay at {detail} has no room for more machines",
		hint: "if others may know its secret, run `lockstep relay rotate` on the relay",
	},
	reason.RelaySecretKnown: {
		text: "{author} still knows the secret of the relay at {detail}",
		hint: "run `lockstep relay rotate` on the relay, and the line that it prints on this machine",
	},
	reason.RelayWebKept: {
		text: "the relay may still send visitors of your links and logins to {author}",
		hint: "run `lockstep relay web off` on the relay, and `lockstep public on HOST` on the machine that takes over",
	},
}
