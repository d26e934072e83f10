// Package memory limits the daemon's heap and releases memory when it is idle.
package memory
