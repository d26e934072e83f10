package backend

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/usertext"
)

const systemKnownHosts = "/etc/ssh/ssh_known_hosts"

// SSH says how to log in to an SFTP server. Keys and known hosts are read anew for each connection.
type SSH struct {
	// KeyFile, if set, is the only private key to use. Otherwise those in ~/.ssh and in the agent are tried.
	KeyFile string
	// Agent is the socket of an agent, which is tried before $SSH_AUTH_SOCK.
	Agent string
	// HostKey, if set, is the fingerprint to expect from a server that is not among the known hosts.
	HostKey string
}

// UnknownHostError is ErrHostUnknown with the fingerprint of the key that the server has presented.
type UnknownHostError struct{ Fingerprint, file string }

func (e *UnknownHostError) Error() string {
	return fmt.Sprintf("%v: %s is not in %s", ErrHostUnknown, e.Fingerprint, e.file)
}

func (e *UnknownHostError) Unwrap() error { return ErrHostUnknown }

// TryLogin logs in to the server of an sftp:// URL, and disconnects.
func (s SSH) TryLogin(ctx context.Context, url string) error {
	u, err := parseSFTP(url)
	if err != nil {
		return err
	}
	server := &sftpServer{url: u, opts: Options{SSH: s}}
	conn, err := server.dial(ctx)
	if err != nil {
		return err
	}
	_ = conn.stream.Close() // Nothing was written.
	_ = conn.Close()
	return nil
}

// SameServer reports whether a and b are sftp:// URLs with the same host and port.
func SameServer(a, b string) bool {
	if KindOf(a) != SFTP || KindOf(b) != SFTP {
		return false
	}
	first, firstErr := parseSFTP(a)
	second, secondErr := parseSFTP(b)
	return firstErr == nil && secondErr == nil && first.address == second.address
}

// sshDir returns the path of ~/.ssh.
func sshDir() (string, error) {
	if dir, err := os.UserHomeDir(); err == nil {
		return filepath.Join(dir, ".ssh"), nil
	}
	account, err := user.Current() // A service may run without $HOME.
	if err != nil {
		return "", fmt.Errorf("find the user's SSH keys: %w", err)
	}
	return filepath.Join(account.HomeDir, ".ssh"), nil
}

// login verifies the server at the other end of tcp, and authenticates the user.
func (s SSH) login(ctx context.Context, tcp net.Conn, u sftpURL) (*ssh.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, stallTimeout) // This ends the connection to the agent.
	defer cancel()
	dir, err := sshDir()
	if err != nil {
		return nil, err
	}
	checkHost, err := loadKnownHosts(filepath.Join(dir, "known_hosts"))
	if err != nil {
		return nil, err
	}
	keys, skipped := s.keys(ctx, dir)
	conn, channels, requests, err := ssh.NewClientConn(tcp, u.address, &ssh.ClientConfig{
		User:              u.user,
		Auth:              []ssh.AuthMethod{ssh.PublicKeys(keys...)},
		HostKeyCallback:   s.orConfirmedKey(checkHost),
		HostKeyAlgorithms: hostKeyAlgorithms(checkHost, u.address, tcp.RemoteAddr()),
	})
	switch {
	case err == nil:
		return ssh.NewClient(conn, channels, requests), nil
	case errors.Is(err, ErrHostUnknown), errors.Is(err, ErrHostChanged):
		return nil, err
	case !strings.Contains(err.Error(), "authenticat"): // Package ssh has no type for a refused login.
		return nil, fmt.Errorf("%w: %.200q", ErrUnreachable, err.Error())
	}
	cause := "the server accepts none of the keys for " + u.user
	if len(keys) == 0 {
		cause = "there is no usable key in " + dir + " or in an agent"
	}
	return nil, fmt.Errorf("%w: %s", ErrLogin, strings.Join(append([]string{cause}, skipped...), "; "))
}

// orConfirmedKey extends check to also accept s.HostKey, which the user has confirmed. The known_hosts files take
// precedence, so that they can revoke or replace that key.
func (s SSH) orConfirmedKey(check ssh.HostKeyCallback) ssh.HostKeyCallback {
	return func(host string, remote net.Addr, key ssh.PublicKey) error {
		err := check(host, remote, key)
		unknown, isUnknown := errors.AsType[*UnknownHostError](err)
		if !isUnknown || s.HostKey == "" {
			return err
		}
		if unknown.Fingerprint != s.HostKey {
			return fmt.Errorf("%w: it presents %s instead of %s", ErrHostChanged, unknown.Fingerprint, s.HostKey)
		}
		return nil
	}
}

// keys returns the keys to offer, which work until ctx is done, and the reasons why others are unusable.
func (s SSH) keys(ctx context.Context, dir string) (keys []ssh.Signer, skipped []string) {
	if s.KeyFile != "" {
		key, err := readKey(s.KeyFile)
		if err != nil {
			return nil, []string{err.Error()}
		}
		return []ssh.Signer{key}, nil
	}
	for _, name := range []string{"id_ed25519", "id_ecdsa", "id_rsa"} {
		key, err := readKey(filepath.Join(dir, name))
		if err == nil {
			keys = append(keys, key)
		} else if !errors.Is(err, fs.ErrNotExist) {
			skipped = append(skipped, err.Error())
		}
	}
	for _, socket := range []string{s.Agent, os.Getenv("SSH_AUTH_SOCK")} {
		if held := agentKeys(ctx, socket); len(held) > 0 {
			return append(keys, held...), skipped
		}
	}
	return keys, skipped
}

func readKey(file string) (ssh.Signer, error) {
	pem, err := atomicfile.ReadSmall(file)
	if err != nil {
		return nil, err
	}
	key, err := ssh.ParsePrivateKey(usertext.ToUTF8(pem))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", file, err)
	}
	return key, nil
}

// agentKeys returns nothing if no agent answers, which is usual once the user has logged out.
func agentKeys(ctx context.Context, socket string) []ssh.Signer {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return nil
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	keys, _ := agent.NewClient(conn).Signers()
	return keys
}

// loadKnownHosts returns a check that accepts only the keys in userFile and in the system's file.
func loadKnownHosts(userFile string) (ssh.HostKeyCallback, error) {
	files := slices.DeleteFunc([]string{userFile, systemKnownHosts}, func(file string) bool {
		_, err := os.Stat(file)
		return !filepath.IsAbs(file) || errors.Is(err, fs.ErrNotExist) // On Windows, /etc is relative and untrusted.
	})
	check, err := knownhosts.New(files...)
	if err != nil {
		return nil, fmt.Errorf("read the known hosts: %w", err)
	}
	return func(host string, remote net.Addr, key ssh.PublicKey) error {
		err := check(host, remote, key)
		if err == nil {
			return nil
		}
		fingerprint := ssh.FingerprintSHA256(key)
		if mismatch, ok := errors.AsType[*knownhosts.KeyError](err); ok && len(mismatch.Want) == 0 {
			return &UnknownHostError{Fingerprint: fingerprint, file: userFile}
		}
		return fmt.Errorf("%w: it presents %s: %w", ErrHostChanged, fingerprint, err)
	}, nil
}

// hostKeyAlgorithms returns the algorithms to ask for, starting with the types of the host's known keys. A server
// has several keys, and might otherwise present one that is not on file, which would look like a changed key. To
// find the known keys, it checks a dummy key, because the resulting error lists them.
func hostKeyAlgorithms(check ssh.HostKeyCallback, host string, remote net.Addr) []string {
	known := map[string]bool{}
	probe, _ := ssh.NewPublicKey(make(ed25519.PublicKey, ed25519.PublicKeySize)) // Its type and size are valid.
	if mismatch, ok := errors.AsType[*knownhosts.KeyError](check(host, remote, probe)); ok {
		for _, want := range mismatch.Want {
			known[want.Key.Type()] = true
		}
	}
	known[ssh.KeyAlgoRSASHA512] = known[ssh.KeyAlgoRSA]
	known[ssh.KeyAlgoRSASHA256] = known[ssh.KeyAlgoRSA]
	var first, rest []string
	for _, algorithm := range []string{ // in OpenSSH's order, so that both show the same fingerprint
		ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521,
		ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256,
	} {
		if known[algorithm] {
			first = append(first, algorithm)
		} else {
			rest = append(rest, algorithm)
		}
	}
	return append(first, rest...)
}

// startSubsystem returns the output and the input of a subsystem, which runs until the connection ends.
func startSubsystem(client *ssh.Client, name string) (io.Reader, io.Writer, error) {
	session, err := client.NewSession()
	if err != nil {
		return nil, nil, err
	}
	out, err := session.StdoutPipe()
	if err != nil {
		return nil, nil, err
	}
	in, err := session.StdinPipe()
	if err != nil {
		return nil, nil, err
	}
	return out, in, session.RequestSubsystem(name)
}
