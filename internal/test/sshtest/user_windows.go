package sshtest

import "os/exec"

func runAs(*exec.Cmd, int) {}
