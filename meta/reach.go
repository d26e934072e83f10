package meta

import (
	"errors"
	"regexp"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// authority matches the characters of a host and its port. Other machines print both, and put them into links.
var authority = regexp.MustCompile(`^[A-Za-z0-9._:\[\]-]+$`)

func isAuthority(s string) bool { return len(s) <= MaxAddress && authority.MatchString(s) }

// setPublicURL records where the member r serves links and logins.
func (w memberWriter) setPublicURL(e logEntry, r command.NodeRecord, url string) (Outcome, error) {
	// Otherwise a stolen machine could leave behind a URL that collects secrets after its removal.
	if r.ID != e.env.Node {
		return refused("a node can set only its own public URL"), nil
	}
	host, encrypted := strings.CutPrefix(url, "https://")
	isOrigin := encrypted && isAuthority(host)
	if url != "" && !isOrigin {
		return refused("a public URL must be an https origin"), nil
	}
	if err := w.actions.announce(e, Action{Kind: ActionPublicURL, Node: r.ID, Old: r.PublicURL, New: url}); err != nil {
		return Outcome{}, err
	}
	r.PublicURL = url
	w.putNode(r)
	return acceptedOutcome, nil
}

func (w memberWriter) relayCmd(e logEntry, c command.RelayCmd) (Outcome, error) {
	complete := isAuthority(c.Relay.Address) && !c.Relay.Key.IsZero()
	if !complete && !c.Relay.IsZero() {
		return refused("a relay requires an address and a key"), nil
	}
	row := new(rowCluster)
	if _, err := (reader{w.txn}).row([]byte{keyCluster}, row); err != nil {
		return Outcome{}, err
	}
	old, err := row.relay()
	if err != nil {
		return Outcome{}, err
	}
	if c.Relay.Displaces(old) {
		if err := w.actions.announce(e, Action{Kind: ActionRelayDrop, Old: old.Address}); err != nil {
			return Outcome{}, err
		}
	}
	row.RelayAddress = c.Relay.Address
	row.RelayKey = wire.PutFixed(c.Relay.Key)
	row.RelaySecret = wire.PutFixed(c.Relay.Secret)
	w.txn.set([]byte{keyCluster}, packRow(row))
	return acceptedOutcome, nil
}

// Relay returns the cluster's relay, or zero. StateMachine.WatchRecords reports its changes.
func (v *View) Relay() (command.Relay, error) {
	row := new(rowCluster)
	if _, err := v.d.row([]byte{keyCluster}, row); err != nil {
		return command.Relay{}, err
	}
	return row.relay()
}

func (row *rowCluster) relay() (command.Relay, error) {
	key, keyErr := wire.GetFixed[id.Node](row.RelayKey)
	secret, secretErr := wire.GetFixed[[32]byte](row.RelaySecret)
	return command.Relay{Address: row.RelayAddress, Key: key, Secret: secret}, errors.Join(keyErr, secretErr)
}
