package historytest

import (
	"crypto/ed25519"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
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

// ApplyQueued applies the next n proposals in the folder's local queue, as if the leader had committed them. They
// may be refused, and they stay queued. Do not combine it with Do, which takes the same sequence numbers.
func (f *Fixture) ApplyQueued(n int) {
	f.T.Helper()
	env := meta.Envelope{Node: f.Self, Session: f.Session, Lane: f.Folder}
	err := f.Local.Queue(f.Folder, f.nextSequence(f.Self), func(it local.Item) error {
		if n == 0 {
			return nil
		}
		n--
		body, err := command.UnmarshalBody(it.Body)
		if err != nil {
			return err
		}
		env.Sequence = it.Sequence
		f.applyBody(env, body)
		return nil
	})
	if err != nil {
		f.T.Fatal(err)
	}
	if n > 0 {
		f.T.Fatalf("the queue lacks %d of the proposals to apply", n)
	}
}

// AddMember admits the machine with the given name, and starts its session. It returns the machine's ID; see Key.
func (f *Fixture) AddMember(name string) id.Node {
	f.T.Helper()
	_, node := Key(name)
	invite := id.Sum([]byte(name))
	f.DoInCluster(command.InviteCmd{Op: command.InviteAdd, Hash: invite, Expires: f.Now.Add(time.Hour)})
	f.DoInCluster(command.NodeCmd{Op: command.NodeAdmit, Invite: invite, Record: command.NodeRecord{ID: node, Name: name}})
	f.Apply(meta.Envelope{Node: node, Session: f.Session}, command.Session{})
	return node
}

// DoAs applies c as a member's next command for the folder.
func (f *Fixture) DoAs(node id.Node, c command.Command) meta.Outcome {
	f.T.Helper()
	return f.Apply(meta.Envelope{Node: node, Session: f.Session, Lane: f.Folder, Sequence: f.nextSequence(node)}, c)
}

func (f *Fixture) nextSequence(node id.Node) id.Sequence {
	f.T.Helper()
	v := f.Machine.View()
	defer v.Close()
	lane, err := v.Lane(node, f.Folder)
	if err != nil {
		f.T.Fatal(err)
	}
	return lane.Last + 1
}
