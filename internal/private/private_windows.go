package private

import (
	"fmt"
	"io/fs"

	"golang.org/x/sys/windows"
)

// Descriptor returns a security descriptor that the current user owns, and that admits only that
// user and the system. If dir is true, the entries of a directory inherit it.
func Descriptor(dir bool) (*windows.SECURITY_DESCRIPTOR, error) {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, fmt.Errorf("identify the current user: %w", err)
	}
	inherit := ""
	if dir {
		inherit = "OICI"
	}
	return windows.SecurityDescriptorFromString(fmt.Sprintf("O:%[1]sD:P(A;%[2]s;FA;;;%[1]s)(A;%[2]s;FA;;;SY)", user.User.Sid, inherit))
}

// CheckOwner returns fs.ErrPermission unless the current user owns the object h.
func CheckOwner(h windows.Handle) error {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return fmt.Errorf("identify the current user: %w", err)
	}
	sd, err := windows.GetSecurityInfo(h, windows.SE_KERNEL_OBJECT, windows.OWNER_SECURITY_INFORMATION)
	if err != nil {
		return fmt.Errorf("read the owner: %w", err)
	}
	if owner, _, _ := sd.Owner(); owner == nil || !owner.Equals(user.User.Sid) {
		return fs.ErrPermission
	}
	return nil
}

func restrict(path string, dir bool) error {
	sd, err := Descriptor(dir)
	if err != nil {
		return err
	}
	owner, _, _ := sd.Owner() // Descriptor sets both.
	acl, _, _ := sd.DACL()
	// Another owner could change the ACL back. The ACL goes first, because it permits taking ownership.
	for _, part := range []windows.SECURITY_INFORMATION{
		windows.DACL_SECURITY_INFORMATION | windows.PROTECTED_DACL_SECURITY_INFORMATION, windows.OWNER_SECURITY_INFORMATION,
	} {
		if err := windows.SetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, part, owner, nil, acl, nil); err != nil {
			return &fs.PathError{Op: "restrict access to", Path: path, Err: err}
		}
	}
	return nil
}
