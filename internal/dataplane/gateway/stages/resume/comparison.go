package resume

import (
	"crypto/sha256"
	"hash"
)

// comparison checks that each new response for a page begins with the bytes that the client has
// already received. It keeps only hashes, and is not safe for concurrent use.
type comparison struct {
	// sent is the digest of the bytes that the client has.
	sent digest
	// current is the running hash of the current response.
	current hash.Hash
	// position is how many bytes of the current response have been hashed.
	position int64
}

func newComparison() *comparison {
	return &comparison{sent: digest{sum: sha256.Sum256(nil)}, current: sha256.New()}
}

// restart resets the hash of the current response. It is called before each new response.
func (c *comparison) restart() {
	c.current.Reset()
	c.position = 0
}

// add takes the next content of the current response, and reports false if that response differs
// from the bytes that the client has received. Otherwise, the caller must send the client all of
// the content that the client does not have yet.
func (c *comparison) add(content []byte) (fits bool) {
	known := min(c.sent.size-c.position, int64(len(content)))
	c.write(content[:known])
	if c.position < c.sent.size {
		return true
	}
	if c.digest() != c.sent {
		return false
	}

	c.write(content[known:])
	c.sent = c.digest()
	return true
}

func (c *comparison) write(content []byte) {
	c.current.Write(content)
	c.position += int64(len(content))
}

func (c *comparison) digest() digest {
	d := digest{size: c.position}
	c.current.Sum(d.sum[:0])
	return d
}
