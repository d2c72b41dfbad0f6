package message

// Mirror is what a site would see of a client's connection through a tunnel, apart from its requests. It does not change once a request
// has it.
type Mirror struct {
	// Hello is the client's TLS ClientHello, as a handshake message without records.
	Hello []byte
	// Opening has the frames with which an HTTP/2 client has configured its connection, and FirstStream is the ID of its first request.
	// That is 0 for an HTTP/1 client.
	Opening     []byte
	FirstStream uint32
	// ID is equal for connections that differ only in random values.
	ID string
}

// Style is how an HTTP/2 client has written a request. It is zero for any other.
type Style struct {
	// Order has the first letter of each pseudo-header field, such as "masp".
	Order [4]byte
	// The remaining fields are the priority, if HasPriority is set. Parent is 0 unless the Opening has declared that stream.
	HasPriority, Exclusive bool
	Weight                 uint8
	Parent                 uint32
}
