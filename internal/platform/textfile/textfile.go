// Package textfile decodes the text files that users write.
package textfile

import (
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode removes a byte order mark from data, and converts UTF-16 with such a mark to UTF-8. Windows
// programs write both. Damaged UTF-16 yields U+FFFD. All other bytes are left as they are, so the
// result need not be valid UTF-8.
func Decode(data []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // Neither transformer returns an error.
	return text
}
