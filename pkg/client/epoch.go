package client

// observe records the epoch from the response to the request with the given sequence number. A new
// epoch means that the server has lost its leases, for example in a restart, so all leases of
// earlier epochs end at once.
func (c *Client) observe(epoch string, number uint64) {
	for _, l := range c.turn(epoch, number) {
		l.lose(ErrEpochChanged)
	}
}

// turn makes epoch the current epoch, unless it comes from a delayed response. It returns the
// leases that the change invalidates.
func (c *Client) turn(epoch string, number uint64) []*Lease {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case epoch == c.epoch:
		return nil
	case epoch == c.before && number <= c.epochSince:
		// This is a delayed response to a request that was sent before the last epoch change. Do
		// not switch back to the old epoch.
		return nil
	}

	c.before, c.epoch, c.epochSince = c.epoch, epoch, c.sent
	var gone []*Lease
	for l := range c.leases {
		if l.epoch != epoch {
			gone = append(gone, l)
		}
	}
	return gone
}

// register adds l to the client's leases and starts renewing it. It fails if the client has been
// closed or the server's epoch has changed since the lease was granted.
func (c *Client) register(l *Lease) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case c.closing:
		return ErrClosed
	case l.epoch != c.epoch:
		return ErrEpochChanged
	}

	c.leases[l] = struct{}{}
	c.wg.Add(1)
	l.start()
	return nil
}

func (c *Client) unregister(l *Lease) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.leases, l)
}
