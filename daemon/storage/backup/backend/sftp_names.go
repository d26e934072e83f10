package backend

import "encoding/binary"

const (
	// attrExtended is SSH_FILEXFER_ATTR_EXTENDED.
	attrExtended = 1 << 31
	// extensionMemory is the size of an sftp.StatExtended, for which a server needs to send only 8 bytes.
	extensionMemory = 32
)

// attrLengths has the lengths of a file's size, owners, mode and times, in the order of their flags.
var attrLengths = [...]int64{8, 8, 4, 8}

// nameMemory returns how many bytes package sftp retains for the entries of an SSH_FXP_NAME packet, besides a
// fixed amount for each. See sections 5 and 7 of draft-ietf-secsh-filexfer-02.
func nameMemory(entries fields) (total int64) {
	for len(entries) > 0 {
		total += entries.skipString()
		entries.skipString() // The long name is discarded.
		flags := entries.number()
		for bit, length := range attrLengths {
			if flags&(1<<bit) != 0 {
				entries.skip(length)
			}
		}
		if flags&attrExtended == 0 {
			continue
		}
		for left := entries.number(); left > 0 && len(entries) > 0; left-- {
			key := entries.skipString()
			value := entries.skipString()
			total += extensionMemory + key + value
		}
	}
	return total
}

// fields is the unread rest of a packet. If the packet is too short, the methods just stop at its end. Package sftp
// reports the error when it parses the packet.
type fields []byte

// skip returns how many of the n bytes there were.
func (f *fields) skip(n int64) int64 {
	n = min(n, int64(len(*f)))
	*f = (*f)[n:]
	return n
}

func (f *fields) skipString() int64 { return f.skip(f.number()) }

func (f *fields) number() int64 {
	var b [4]byte
	copy(b[:], *f)
	f.skip(4)
	return int64(binary.BigEndian.Uint32(b[:]))
}
