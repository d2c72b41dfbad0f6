package observe

// Told returns the number of cached watch events.
func (o *Observer) Told() (n int) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	for _, byID := range o.told {
		n += len(byID)
	}
	return n
}
