package digitalocean

import (
	"context"
	"strings"
	"time"

	"github.com/digitalocean/godo"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

const (
	sweepInterval = 10 * time.Minute
	// maxSwept bounds the time that a sweep adds to a list. The next list continues it.
	maxSwept = 10
)

// sweepTags deletes the tags of attempts whose Droplet is gone. Errors are only logged, because
// unused tags cost nothing.
//
// Deleting a tag strips it from its Droplet, which would then count as foreign and be billed
// forever. So Delete leaves tags alone, and a tag goes only after two sweeps, more than a
// visibility window apart, have both found it unused.
func (d *driver) sweepTags(ctx context.Context, droplets []godo.Droplet) {
	for _, droplet := range droplets {
		d.keepTags(droplet.Tags)
	}
	d.mu.Lock()
	due := d.window.Clock.Since(d.swept) >= sweepInterval
	d.mu.Unlock()
	if !due || !d.api.Spare() {
		return
	}

	began := d.window.Clock.Now()
	tags, err := all(ctx, d, "list tags", d.client.Tags.List, func(t godo.Tag) string { return t.Name })
	expired := d.expiredTags(tags, droplets, began)
	for i, tag := range expired {
		if err != nil {
			break
		}
		if i == maxSwept || !d.api.Spare() {
			return
		}

		err = d.api.Do(ctx, cloudvm.Request{Name: "delete tag", Write: true}, func(ctx context.Context) error {
			_, err := d.client.Tags.Delete(ctx, tag)
			return err
		})
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.swept = began
}

// expiredTags records which of this installation's tags are unused, and returns those that have
// been for long enough.
func (d *driver) expiredTags(tags []godo.Tag, droplets []godo.Droplet, began time.Time) (expired []string) {
	used := map[string]bool{}
	for _, droplet := range droplets {
		for _, tag := range droplet.Tags {
			used[tag] = true
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	unused, prefix := map[string]time.Time{}, attemptPrefix(d.owner)
	for _, tag := range tags {
		if !strings.HasPrefix(tag.Name, prefix) || used[tag.Name] || tag.Resources == nil || tag.Resources.Count > 0 {
			continue
		}

		since, known := d.unused[tag.Name]
		if !known {
			since = d.window.Clock.Now()
		}

		// The window must have passed when the request began, not when its response arrived.
		if unused[tag.Name] = since; d.window.Passed(provider.Ref{
			RequestedAt: since.Add(d.window.Clock.Since(began)),
		}) {
			expired = append(expired, tag.Name)
		}
	}

	d.unused = unused
	return expired
}

// keepTags restarts the wait for tags that are in use or about to be.
func (d *driver) keepTags(tags []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, tag := range tags {
		delete(d.unused, tag)
	}
}
