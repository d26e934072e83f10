package historytest

import (
	"crypto/ed25519"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// Key returns the key and the ID of a made-up machine. The same name gives the same key.
func Key(name string) (ed25519.PrivateKey, id.Node) {
	seed := id.Sum([]byte(name))
	key := ed25519.NewKeyFromSeed(seed[:])
	return key, id.Node(key.Public().(ed25519.PublicKey))
}

// SignedBy returns c as the machine with the given name would hand it to a peer; see Key.
func SignedBy(name string, c command.CommitCmd) command.CommitCmd {
	key, _ := Key(name)
	c.Portable = true
	c.AuthorName = name
	return c.Signed(key)
}

// Enqueue adds c to the local queue, under a sequence number that must not have been applied.
func (f *Fixture) Enqueue(sequence id.Sequence, c command.CommitCmd) {
	f.T.Helper()
	body, err := command.Encode(c)
	if err != nil {
		f.T.Fatal(err)
	}
	b := f.Local.NewBatch()
	b.Enqueue(local.Item{Lane: f.Folder, Sequence: sequence, Body: body.Marshal()})
	if err := b.Commit(false); err != nil {
		f.T.Fatal(err)
	}
}
