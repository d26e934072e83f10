package dav

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
)

// unmarshalXML is like xml.Unmarshal, but also refuses a prefix that is bound to no namespace, as XML requires.
func unmarshalXML(body []byte, doc any) error {
	decoder := xml.NewDecoder(bytes.NewReader(body))
	for {
		token, err := decoder.RawToken()
		if errors.Is(err, io.EOF) {
			return xml.Unmarshal(body, doc)
		}
		if err != nil {
			return err
		}
		element, _ := token.(xml.StartElement) // Other tokens have no attributes.
		for _, attribute := range element.Attr {
			if attribute.Name.Space == "xmlns" && attribute.Value == "" {
				return errBadBody
			}
		}
	}
}

// answerXML sends a document whose only element is root.
func (c *call) answerXML(status int, root string) {
	c.w.Header().Set("Content-Type", xmlType)
	c.w.WriteHeader(status)
	_, _ = io.WriteString(c.w, xml.Header+root+"\n") // It fails only if the client has gone.
}
