//go:build !linux

package main

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"time"
)

func ctime(fs.FileInfo) time.Time   { return time.Time{} }
func descendants(int) []int         { return nil }
func procUsage(int) (usage, error)  { return usage{}, errors.ErrUnsupported }
func loopbackBytes() (int64, error) { return 0, errors.ErrUnsupported }
func resetPeakRSS(int) error        { return errors.ErrUnsupported }
func canIsolate() error             { return errors.New("isolation requires Linux") }
func isolate([]string) *exec.Cmd    { return nil }
func setupNamespaces() error        { return errors.ErrUnsupported }
func trim(string) error             { return nil }
func reflink(_, _ *os.File) error   { return errors.ErrUnsupported }
func syncFS(string) error           { return exec.Command("sync").Run() }
func newProcessGroup(*exec.Cmd)     {}
func killGroup(cmd *exec.Cmd)       { _ = cmd.Process.Kill() }

func mountImage(string, string, int64, ...string) (func() error, error) {
	return nil, errors.ErrUnsupported
}
