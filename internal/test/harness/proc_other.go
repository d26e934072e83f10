//go:build !linux

package harness

import "time"

const canIdentifyClients = false

func processUsage(int) (Usage, error) { return Usage{}, ErrUnsupported }

func socketOwner(int, int, []int) (int, error) { return 0, ErrUnsupported }

func runQueueDelay(int) time.Duration { return 0 }
