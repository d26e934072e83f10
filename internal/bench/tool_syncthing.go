package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// syncthingTool runs directly connected Syncthing instances tuned for speed: the watcher delay
// is at its minimum of 10 ms instead of 10 s, the puller delay of version 2 is off, and the process
// priority is normal. Features that contact the internet are off. TLS and fsync stay on. Periodic
// timers keep their defaults, so that the tuning does not add to its idle CPU time, but see
// requireQuiet.
type syncthingTool struct{}

func (syncthingTool) name() string    { return "syncthing" }
func (syncthingTool) missing() string { return missingProgram("syncthing") }

func (syncthingTool) start(ctx context.Context, _ *bench, dir string, n int) (session, error) {
	return startSyncthing(ctx, dir, n, hardware{})
}

func (syncthingTool) startPair(ctx context.Context, _ *bench, dir string, on hardware) (session, error) {
	return startSyncthing(ctx, dir, 2, on)
}

func startSyncthing(ctx context.Context, dir string, n int, on hardware) (session, error) {
	s := &syncthingSession{hardware: on}
	for i := range n {
		node, err := newSyncthingNode(ctx, filepath.Join(dir, nodeName(i)))
		if err != nil {
			return nil, err
		}
		s.nodes = append(s.nodes, node)
	}
	if on.link != nil {
		address, stop, err := on.link.Proxy(fmt.Sprintf("127.0.0.1:%d", s.nodes[0].port))
		if err != nil {
			return nil, err
		}
		s.stopLink = stop
		// Only the second node can dial, so all connections share the one link.
		s.nodes[0].address = "tcp://" + address
		s.nodes[1].address = "dynamic"
	}
	return s, s.startAll(ctx)
}

// startAll configures and starts the nodes, and waits until they are connected.
func (s *syncthingSession) startAll(ctx context.Context) error {
	for i, node := range s.nodes {
		if err := os.WriteFile(filepath.Join(node.home, "config.xml"), []byte(s.config(i)), 0o600); err != nil {
			return err
		}
		if err := s.start(ctx, i); err != nil {
			return err
		}
	}
	for i := range s.nodes {
		if err := s.waitConnected(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

// addFolders restarts the nodes with a new configuration.
func (s *syncthingSession) addFolders(ctx context.Context, names []string) error {
	for i, n := range s.nodes {
		if err := s.stop(ctx, i); err != nil {
			return err
		}
		for _, name := range names {
			if err := os.MkdirAll(filepath.Join(extraRoot(n.root, name), ".stfolder"), 0o755); err != nil {
				return err
			}
		}
	}
	s.added = append(s.added, names...)
	return s.startAll(ctx)
}

type syncthingNode struct {
	id, home, root string
	address        string // where the other nodes dial it
	gui, port      int
	d              *daemon
}

type syncthingSession struct {
	nodes []*syncthingNode
	added []string // names of further folders

	hardware hardware
	stopLink func() // nil without a simulated link
}

const syncthingKey = "bench"

var syncthingID = regexp.MustCompile(`[A-Z2-7]{7}(-[A-Z2-7]{7}){7}`)

func newSyncthingNode(ctx context.Context, dir string) (*syncthingNode, error) {
	n := &syncthingNode{home: filepath.Join(dir, "home"), root: filepath.Join(dir, "root")}
	if err := os.MkdirAll(filepath.Join(n.root, ".stfolder"), 0o755); err != nil {
		return nil, err
	}
	// Versions 1 and 2 have different commands for printing the ID, so read it from the generated
	// configuration, which is replaced afterwards.
	cmd := exec.CommandContext(ctx, "syncthing", "generate", "--home", n.home)
	cmd.Env = append(os.Environ(), "HOME="+dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("syncthing generate: %w: %s", err, lastLine(string(out)))
	}
	config, err := os.ReadFile(filepath.Join(n.home, "config.xml"))
	if err != nil {
		return nil, err
	}
	if n.id = string(syncthingID.Find(config)); n.id == "" {
		return nil, errors.New("syncthing generate: the configuration has no device ID")
	}
	if n.gui, err = freePort(); err != nil {
		return nil, err
	}
	n.port, err = freePort()
	n.address = fmt.Sprintf("tcp://127.0.0.1:%d", n.port)
	return n, err
}

// config returns the config.xml of node i.
func (s *syncthingSession) config(i int) string {
	var devices, members strings.Builder
	for j, n := range s.nodes {
		fmt.Fprintf(&devices, `<device id="%s" name="%s" compression="metadata"><address>%s</address></device>`+"\n",
			n.id, nodeName(j), n.address)
		fmt.Fprintf(&members, `<device id="%s"></device>`, n.id)
	}
	me := s.nodes[i]
	const folder = `<folder id="%[1]s" label="%[1]s" path="%s" type="sendreceive" rescanIntervalS="3600" fsWatcherEnabled="true" fsWatcherDelayS="0.01">
<pullerDelayS>0</pullerDelayS>
%s</folder>
`
	var folders strings.Builder
	fmt.Fprintf(&folders, folder, folderName, me.root, members.String())
	for _, name := range s.added {
		fmt.Fprintf(&folders, folder, name, extraRoot(me.root, name), members.String())
	}
	return fmt.Sprintf(`<configuration version="36">
%s%s<gui enabled="true" tls="false"><address>127.0.0.1:%d</address><apikey>%s</apikey></gui>
<options>
<listenAddress>tcp://127.0.0.1:%d</listenAddress>
<globalAnnounceEnabled>false</globalAnnounceEnabled>
<localAnnounceEnabled>false</localAnnounceEnabled>
<relaysEnabled>false</relaysEnabled>
<natEnabled>false</natEnabled>
<startBrowser>false</startBrowser>
<urAccepted>-1</urAccepted>
<autoUpgradeIntervalH>0</autoUpgradeIntervalH>
<crashReportingEnabled>false</crashReportingEnabled>
<setLowPriority>false</setLowPriority>
</options>
</configuration>
`, folders.String(), devices.String(), me.gui, syncthingKey, me.port)
}

func (s *syncthingSession) roots() (out []string) {
	for _, n := range s.nodes {
		out = append(out, n.root)
	}
	return out
}

func (s *syncthingSession) push(context.Context, ...string) (bool, error) { return false, nil }
func (s *syncthingSession) tolerance() tolerance                          { return tolerance{} }

func (s *syncthingSession) used() []usage {
	out := make([]usage, len(s.nodes))
	for i, n := range s.nodes {
		if n.d != nil {
			out[i] = n.d.usage()
		}
	}
	return out
}

func (s *syncthingSession) close() error {
	for _, n := range s.nodes {
		n.d.stop()
	}
	if s.stopLink != nil {
		s.stopLink()
	}
	return nil
}

func (s *syncthingSession) stop(_ context.Context, node int) error {
	s.nodes[node].d.stop()
	s.nodes[node].d = nil
	return nil
}

// start starts a node with automatic restarts and upgrades disabled.
func (s *syncthingSession) start(_ context.Context, node int) (err error) {
	n := s.nodes[node]
	dir := filepath.Dir(n.home)
	args := append(s.hardware.wrapper(n.root), "syncthing", "serve", "--home", n.home, "--no-browser")
	n.d, err = startDaemon(dir, "log", []string{"HOME=" + dir, "STNORESTART=1", "STNOUPGRADE=1"}, args...)
	return err
}

type syncthingConnections struct {
	Total       struct{ OutBytesTotal int64 }
	Connections map[string]struct{ Connected bool }
}

func (s *syncthingSession) connections(ctx context.Context, node int) (c syncthingConnections, err error) {
	req, err := http.NewRequestWithContext(ctx, "GET", fmt.Sprintf("http://127.0.0.1:%d/rest/system/connections", s.nodes[node].gui), nil)
	if err != nil {
		return c, err
	}
	req.Header.Set("X-API-Key", syncthingKey)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return c, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return c, errors.New(resp.Status)
	}
	return c, json.NewDecoder(resp.Body).Decode(&c)
}

// waitConnected waits until a node is connected to all the others.
func (s *syncthingSession) waitConnected(ctx context.Context, node int) error {
	for {
		c, err := s.connections(ctx, node)
		n := 0
		for _, other := range c.Connections {
			if other.Connected {
				n++
			}
		}
		if err == nil && n == len(s.nodes)-1 {
			return nil
		}
		if err := pause(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("syncthing %s has %d connections: %w", nodeName(node), n, err)
		}
	}
}

func (s *syncthingSession) sent(ctx context.Context) (int64, error) {
	c, err := s.connections(ctx, 0)
	return c.Total.OutBytesTotal, err
}
