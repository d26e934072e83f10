// Package private keeps other users away from files that hold secrets.
package private

import "os"

// Restrict makes an existing file or directory accessible only to the current user and the system.
// What is later created in a directory is protected too.
func Restrict(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return restrict(path, info.IsDir())
}
