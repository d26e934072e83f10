package vfs

import (
	"errors"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func (w *windowsFS) OpenInode(p id.Path) (n Inode, err error) {
	err = w.onPath("open", p, func(entry ntHandle, st Stat) error {
		h, err := entry.open("", windows.READ_CONTROL)
		if err == nil {
			n = windowsInode{h, st.Kind == Dir}
		}
		return err
	})
	return n, err
}

// windowsInode has no extended attributes except AccessACL and DefaultACL, which hold its DACL in
// SDDL. The latter starts with inheritPrefix, and setting it as an AccessACL inherits from it.
type windowsInode struct {
	h   ntHandle
	dir bool
}

const inheritPrefix = "inherit "

func (n windowsInode) Stat() (Stat, error)            { return n.h.stat() }
func (n windowsInode) Chown(int, int) error           { return ErrNotSupported }
func (n windowsInode) Chmod(uint32) error             { return nil }
func (n windowsInode) SetMTime(t filetime.Time) error { return n.h.setMTime(t) }
func (n windowsInode) RemoveXattr(string) error       { return ErrNotSupported }
func (n windowsInode) Close() error                   { return windows.CloseHandle(windows.Handle(n.h)) }

func (n windowsInode) Xattrs() (map[string]string, error) {
	sd, err := windows.GetSecurityInfo(windows.Handle(n.h), windows.SE_KERNEL_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if errors.Is(portableError(err), ErrNotSupported) {
		return nil, nil
	} else if err != nil || sd == nil {
		return nil, err
	}
	all := map[string]string{AccessACL: sd.String()}
	if n.dir {
		all[DefaultACL] = inheritPrefix + all[AccessACL]
	}
	return all, nil
}

func (n windowsInode) SetXattr(name, value string) error {
	if name == DefaultACL {
		return nil // It is part of the AccessACL.
	} else if name != AccessACL {
		return ErrNotSupported
	}
	value, inherit := strings.CutPrefix(value, inheritPrefix)
	sd, err := windows.SecurityDescriptorFromString(value)
	if err == nil && inherit {
		sd, err = inheritFrom(sd, n.dir)
	}
	if err != nil {
		return err
	}
	// Without this request, the entry would no longer follow changes to its directory's ACL.
	if err := sd.SetControl(windows.SE_DACL_AUTO_INHERIT_REQ, windows.SE_DACL_AUTO_INHERIT_REQ); err != nil {
		return err
	}
	return n.h.with(windows.WRITE_DAC|windows.READ_CONTROL, func(h ntHandle) error {
		return windows.SetKernelObjectSecurity(windows.Handle(h), windows.DACL_SECURITY_INFORMATION, sd)
	})
}

var (
	advapi32        = windows.NewLazySystemDLL("advapi32.dll")
	createSecurity  = advapi32.NewProc("CreatePrivateObjectSecurityEx")
	destroySecurity = advapi32.NewProc("DestroyPrivateObjectSecurity")
)

// inheritFrom returns the descriptor of an entry that this process creates below parent.
func inheritFrom(parent *windows.SECURITY_DESCRIPTOR, dir bool) (*windows.SECURITY_DESCRIPTOR, error) {
	var token windows.Token
	if err := windows.OpenProcessToken(windows.CurrentProcess(), windows.TOKEN_QUERY, &token); err != nil {
		return nil, err
	}
	defer token.Close()
	const autoInherit, allAccess = 1, 0x1f01ff // SEF_DACL_AUTO_INHERIT and FILE_ALL_ACCESS
	rights := [...]uint32{windows.FILE_GENERIC_READ, windows.FILE_GENERIC_WRITE, windows.FILE_GENERIC_EXECUTE, allAccess}
	var container uintptr
	if dir {
		container = 1
	}
	var sd *windows.SECURITY_DESCRIPTOR
	if ok, _, err := createSecurity.Call(uintptr(unsafe.Pointer(parent)), 0, uintptr(unsafe.Pointer(&sd)), 0, container, autoInherit,
		uintptr(token), uintptr(unsafe.Pointer(&rights))); uint32(ok) == 0 {
		return nil, err
	}
	defer func() { _, _, _ = destroySecurity.Call(uintptr(unsafe.Pointer(&sd))) }()
	return windows.SecurityDescriptorFromString(sd.String())
}
