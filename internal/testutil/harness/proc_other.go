//go:build !linux

package harness

import "time"

const canTellProcesses = false

func processUsage(int) (Usage, error) { return Usage{}, ErrUnsupported }

func socketOwner(int, int, []int) (int, error) { return 0, ErrUnsupported }

func starved(int) time.Duration { return 0 }
