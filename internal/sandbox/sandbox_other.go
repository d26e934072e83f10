//go:build !linux

package sandbox

import (
	"context"
	"fmt"
)

// Available returns an error that wraps ErrUnavailable.
func Available() error { return fmt.Errorf("%w: that needs Linux", ErrUnavailable) }

// UsesJail returns false.
func UsesJail() bool { return false }

// NewInput fails like Available.
func NewInput(int64) (*Input, error) { return nil, Available() }

// Run fails like Available.
func Run(context.Context, Command) (Result, error) { return Result{}, Available() }
