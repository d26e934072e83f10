package ui

import (
	"log/slog"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestOtherUsersCannotRedeemACode(t *testing.T) {
	s, err := Listen(Options{
		Listen: "127.0.0.1:0", TokenFile: filepath.Join(t.TempDir(), "token"), Log: slog.New(slog.DiscardHandler),
	})
	must(t, err)
	go s.Run(t.Context())
	token, code, err := s.auth.issue(false, codeLifetime)
	must(t, err)
	signsIn := func(user *syscall.Credential) bool {
		var answer strings.Builder
		curl := exec.CommandContext(t.Context(), "curl", "-q", "--noproxy", "*", "-H", "Content-Type: application/json",
			"-d", `{"code":"`+code+`"}`, "http://"+s.Address()+apiPrefix+"login")
		curl.SysProcAttr = &syscall.SysProcAttr{Credential: user}
		curl.Stdout = &answer
		if err := curl.Start(); err != nil {
			t.Skip("needs root and curl:", err)
		}
		must(t, curl.Wait())
		return strings.Contains(answer.String(), token)
	}
	if signsIn(&syscall.Credential{Uid: 1234, Gid: 1234}) {
		t.Error("another user has got the token")
	}
	if !signsIn(nil) {
		t.Error("the code no longer works for its owner")
	}
}
