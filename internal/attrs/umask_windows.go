package attrs

// umask has no effect on Windows, which stores no modes.
const umask = 0o022
