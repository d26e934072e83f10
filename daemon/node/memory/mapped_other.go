//go:build !linux

package memory

func releaseMappedFiles() {}
