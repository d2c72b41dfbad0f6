package message

// Mirror holds what a site would see of a client's connection through a tunnel, apart from its
// requests: the TLS handshake and the HTTP/2 setup. It does not change once a request refers to it.
type Mirror struct {
	// Hello is the client's TLS ClientHello, as a handshake message without records.
	Hello []byte
	// Opening holds the frames with which an HTTP/2 client has configured its connection.
	Opening []byte
	// FirstStream is the stream ID of an HTTP/2 client's first request, or 0 for an HTTP/1 client.
	FirstStream uint32
	// ID is a fingerprint of the connection. It is equal for connections that differ only in random
	// values.
	ID string
}

// Style records the order of pseudo-header fields and the priority with which an HTTP/2 client has
// written a request. It is zero for other clients.
type Style struct {
	// Order holds the first letter of each pseudo-header field in the order in which they were
	// sent, such as "masp".
	Order [4]byte
	// HasPriority says that the request has an HTTP/2 priority, which the remaining fields
	// describe.
	HasPriority bool
	Exclusive   bool
	Weight      uint8
	// Parent is the stream that the request depends on. It is 0 unless Mirror.Opening has declared
	// that stream.
	Parent uint32
}
