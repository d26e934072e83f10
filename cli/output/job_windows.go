package output

import "os"

// InBackground returns false, because Windows has no job control.
func InBackground(*os.File) bool { return false }
