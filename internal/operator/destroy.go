package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/installations"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// destroyTries is how many rounds of listing and deleting may fail in a row before the destroyer
// gives up on a provider.
const destroyTries = 3

// recordInstallation writes the identity under which this process creates instances to the
// installations file, so that epx down --destroy can find the instances.
func recordInstallation(o *Options, who provider.Owner) error {
	if o.installationsFile == "" {
		return nil
	}
	i := installations.Installation{ID: who.Installation, Cluster: who.Cluster, Providers: o.providersConfig}
	if err := installations.Record(o.installationsFile, i); err != nil {
		return fmt.Errorf("recording the installation ID: %w", err)
	}
	return nil
}

// destroyInstallations implements installations.DestroyCommand, which deletes the instances of all
// recorded installations. It reports instances that may be left to stderr, and returns the exit
// code.
func destroyInstallations(ctx context.Context, limit string, env func(string) (string, bool), stderr io.Writer) int {
	path, _ := env(installations.Variable)
	timeout, err := time.ParseDuration(limit)
	if err != nil || path == "" {
		fmt.Fprintf(stderr, "operator: %s is only for epx down --destroy\n", installations.DestroyCommand)
		return 2
	}

	all, err := installations.Read(path)
	o, badFlags := ParseFlags()
	if err := errors.Join(err, badFlags); err != nil {
		fmt.Fprintln(stderr, err)
		return 1
	}

	d := destroyer{
		clock:       clock.RealClock{},
		callTimeout: o.callTimeout,
		poll:        time.Second,
		deadline:    time.Now().Add(timeout),
	}

	code := 0
	for _, i := range all {
		if err := d.installation(ctx, i, o.factories()); err != nil {
			fmt.Fprintf(stderr, "installation %s: %v\n", i.ID, err)
			code = 1
		}
	}
	return code
}

// destroyer deletes every instance of an installation whose operator has stopped for good.
type destroyer struct {
	clock       clock.Clock
	callTimeout time.Duration
	poll        time.Duration
	deadline    time.Time
}

func (d destroyer) installation(
	ctx context.Context, i installations.Installation, factories map[string]registry.Factory,
) error {
	file, err := readProviders(i.Providers, registry.Types(factories))
	if err != nil {
		return err
	}

	providers, err := registry.Build(ctx, file.entries, factories, registry.BuildOptions{
		Owner:  provider.Owner{Installation: i.ID, Cluster: i.Cluster},
		Window: provider.Window{Clock: d.clock, CallTimeout: d.callTimeout},
	})
	if err != nil {
		return err
	}
	defer providers.Close() //nolint:errcheck // every call has ended

	var errs []error
	for _, h := range providers.All() {
		if err := d.empty(ctx, h.Provider); err != nil {
			errs = append(errs, fmt.Errorf("provider %s: %w", h.Name, err))
		}
	}
	return errors.Join(errs...)
}

// empty deletes the provider's instances until a complete list shows none. If it gives up before
// that, its error names the instances that are left.
func (d destroyer) empty(ctx context.Context, p provider.Provider) error {
	for failures, round := 0, 0; ; round++ {
		left, err := d.deleteListed(ctx, p)
		if len(left) == 0 && err == nil {
			return nil
		}

		failures++
		if err == nil {
			failures = 0
		}

		if ctx.Err() != nil || failures == destroyTries || round > 0 && d.clock.Now().After(d.deadline) {
			if len(left) > 0 {
				err = errors.Join(fmt.Errorf("these instances were not deleted: %s", strings.Join(left, ", ")), err)
			}
			return err
		}

		select {
		case <-ctx.Done():
		case <-d.clock.After(min(d.poll*time.Duration(round), 10*d.poll)):
		}
	}
}

// deleteListed lists the instances and asks for their deletion. It returns their IDs and the first
// failure.
func (d destroyer) deleteListed(ctx context.Context, p provider.Provider) (ids []string, failure error) {
	call, cancel := context.WithTimeout(ctx, d.callTimeout)
	listing, err := p.ListByTag(call)
	cancel()
	if err != nil {
		return nil, fmt.Errorf("its instances could not be listed: %w", err)
	}
	if len(listing.Unread) > 0 {
		failure = fmt.Errorf("the instances in %s could not be listed", strings.Join(listing.Unread, ", "))
	}

	for _, inst := range listing.Instances {
		if !provider.NamedFor(inst.ID, inst.Marks.UID) {
			continue // Skip a copy that a user has made with the same labels.
		}

		ids = append(ids, inst.ID)
		if inst.State == provider.StateDeleting {
			continue
		}

		call, cancel := context.WithTimeout(ctx, d.callTimeout)
		err := p.Delete(call, provider.Ref{
			ID:       inst.ID,
			UID:      inst.Marks.UID,
			Attempt:  inst.Marks.Attempt,
			Identity: inst.Identity,
		})
		cancel()
		if failure == nil {
			failure = err
		}
	}
	return ids, failure
}
