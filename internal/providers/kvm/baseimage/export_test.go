package baseimage

import "time"

// HeadSize and VirtualSize export the validation of an image's header for the tests.
const HeadSize = headSize

func VirtualSize(format string, head []byte, length int64) (int64, error) {
	size, f := virtualSize(format, head, length)
	if f != nil {
		return size, f
	}
	return size, nil
}

// Wait blocks until no download runs.
func (c *Cache) Wait() { c.wg.Wait() }

// Received returns how many bytes the running download has received, or -1 if no download is running.
func (c *Cache) Received(img Image) int64 {
	t, _ := img.target()
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[t]; e != nil && e.running != nil {
		return e.running.source.Load().bytes()
	}
	return -1
}

// Idle returns how long the running download has made no progress. It returns 0 before the server
// has responded.
func (c *Cache) Idle(img Image) time.Duration {
	t, _ := img.target()
	c.mu.Lock()
	defer c.mu.Unlock()

	running := c.entries[t].running
	if running == nil || running.source.Load() == nil {
		return 0
	}

	w := running.source.Load().watch
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.clock.Since(w.since)
}
