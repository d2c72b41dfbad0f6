package baseimage

import (
	"context"
	"time"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// late reports whether the data volume is too old to publish, because other processes may soon
// delete it as abandoned. It uses the wall clock, as those processes do. The monotonic clock may
// stop while the machine is suspended.
func (d *download) late(name string) bool {
	_, start, ok := d.cache.names.read(name)
	return !ok || d.cache.opts.Clock.Now().Round(0).Sub(start) >= Whole
}

// publish creates the ready marker, unless another copy of the image has been published in the
// meantime. Until the request for the marker is sent, no other process can be using the data
// volume, so publish deletes the volume if it is not published. Once the request has been sent, the
// volume is never deleted.
func (d *download) publish(ctx context.Context, store Store, v *verified) error {
	sent := d.verified != nil // an earlier attempt already sent the request to create the marker
	d.watch.enter(listing)
	volumes, err := store.Volumes(ctx, d.cache.names.marks(d.target))
	_, other := d.cache.names.published(volumes, d.target)
	switch {
	case err != nil:
	case other:
		err = nil
	case !has(volumes, v.name):
		err = fail(provider.ErrTransient, "its volume has vanished from the pool")
	case d.late(v.name):
		err = fail(provider.ErrTransient, "the download timed out")
	default:
		d.verified = v
		d.watch.enter(listing)
		if err := store.Create(ctx, v.name+ready, v.size, 0); err != nil {
			return err
		}
		d.verified = nil
		return nil
	}

	if !sent {
		d.remove(ctx, store, v.name)
	} else if err == nil {
		d.verified = nil
	}
	return err
}

// remove deletes a data volume for which no marker was ever requested, even if ctx has ended. If
// the deletion fails, the volume is recorded so that the next download attempt deletes it.
func (d *download) remove(ctx context.Context, store Store, name string) {
	ctx = context.WithoutCancel(ctx)
	err := within(ctx, removeSoon, func(ctx context.Context) error { return store.Delete(ctx, name) })
	if err != nil { // the failed upload may have broken the connection, so retry on a new connection
		err = within(ctx, removeAnew, func(ctx context.Context) error {
			fresh, closer, err := d.cache.opts.Open(ctx)
			if err != nil {
				return err
			}
			defer func() { _ = closer.Close() }() // no call is pending on the connection, so the error does not matter
			return fresh.Delete(ctx, name)
		})
	}

	if err != nil {
		d.debris = append(d.debris, name)
		logf.FromContext(ctx).WithName("baseimage").V(1).Info("an unfinished volume could not be deleted",
			"host", d.cache.opts.Host,
			"image", d.image.Name, "error", d.cache.names.failed(err).of(d.image).Message)
	}
}

func within(ctx context.Context, limit time.Duration, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return do(ctx)
}
