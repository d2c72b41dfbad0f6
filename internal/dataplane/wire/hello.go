package wire

import "encoding/binary"

// maxCopiedHello bounds the result of ClientHello. Those of browsers have about 2 KiB.
const maxCopiedHello = 16 << 10

// ClientHello returns a copy of the first handshake message in TLS records. It returns nil if that is incomplete or too large.
func ClientHello(records []byte) []byte {
	const messageHeader = 4
	var hello []byte
	for len(records) >= recordHeader && records[0] == recordHandshake && len(hello) < maxCopiedHello {
		end := min(recordHeader+int(binary.BigEndian.Uint16(records[3:])), len(records))
		hello = append(hello, records[recordHeader:end]...)
		records = records[end:]
		if len(hello) < messageHeader {
			continue
		}
		if size := messageHeader + int(binary.BigEndian.Uint32(hello)&0xffffff); size <= min(len(hello), maxCopiedHello) {
			return hello[:size]
		}
	}
	return nil
}
