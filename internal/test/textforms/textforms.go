// Package textforms writes a text in the ways that editors and shells save it.
package textforms

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

const byteOrderMark = "\ufeff"

// Readable returns the forms of text that must all mean the same, by name. The lines of text must end in LF.
func Readable(text string) map[string][]byte {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string][]byte{
		"plain":     []byte(text),
		"CRLF":      []byte(crlf),
		"UTF-8 BOM": []byte(byteOrderMark + crlf),
		"UTF-16LE":  encode(binary.LittleEndian, byteOrderMark+crlf),
		"UTF-16BE":  encode(binary.BigEndian, byteOrderMark+text),
	}
}

// Mixed returns text in UTF-8, followed by line as Windows PowerShell's >> appends it.
func Mixed(text, line string) []byte {
	return append([]byte(text), encode(binary.LittleEndian, line+"\r\n")...)
}

func encode(order binary.AppendByteOrder, text string) []byte {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}
