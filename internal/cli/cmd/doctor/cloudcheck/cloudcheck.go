// Package cloudcheck is epx doctor --provider. The operator checks the provider, and a trial rents
// one VM through an ordinary Proxy.
package cloudcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"k8s.io/utils/ptr"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/version"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// maxTargets bounds the placements of one run, because each uses some of the cloud's rate limit.
const maxTargets = 8

// ErrDeclined says that the user did not agree to rent a VM.
var ErrDeclined = errors.New("nothing was rented; answer yes, or pass --yes")

// Operator is the part of the operator's API that is used.
type Operator interface {
	CheckProvider(ctx context.Context, name string, o client.ProviderCheckOptions) (client.ProviderCheck, error)
}

// Target is an instance to check for. The zero value runs the checks that need no placement.
type Target struct {
	v1alpha1.Placement
	// Port is 0 for the default.
	Port int32 `json:"port,omitzero"`
}

// Options are the resolved flags and the connections.
type Options struct {
	Provider string
	// Targets must not be empty. A trial takes only one.
	Targets  []Target
	Operator Operator
	// Trial is nil without --create.
	Trial *Trial
	// Notes gets the progress, which can hold account IDs and addresses.
	Notes io.Writer
}

// Trial describes the VM of --create.
type Trial struct {
	Kube      kube.Client
	Namespace string
	// Spec lacks the credentials and the certificate.
	Spec v1alpha1.ProxySpec
	// URL is fetched through the VM.
	URL string
	// Timeout bounds the wait for the VM to become Ready.
	Timeout time.Duration
	// Answers has the user's confirmation. It is nil with --yes.
	Answers io.Reader
	// DeleteCommand returns the command line that deletes a Proxy.
	DeleteCommand func(kube.Object) string
}

// Run returns the report, which is nil if there is nothing to show. A check that fails is not an
// error. After an interrupt, Run returns both the report and the error of ctx. It first waits until
// the VM is deleted, unless that wait is what was interrupted.
func Run(ctx context.Context, o Options) (*Report, error) {
	r := &Report{EpxVersion: version.Line("epx"), Date: time.Now().UTC().Format(time.DateOnly)}
	if len(o.Targets) > maxTargets {
		o.note("Only %d of %d placements are checked. Name the others with --region or --zone.",
			maxTargets, len(o.Targets))
	}

	account := ""
	for _, t := range o.Targets[:min(len(o.Targets), maxTargets)] {
		check, err := o.Operator.CheckProvider(ctx, o.Provider, client.ProviderCheckOptions{
			Region: t.Region, Zone: t.Zone, MachineType: t.MachineType, Image: t.Image, Port: t.Port,
		})
		if err != nil {
			return nil, err
		}

		r.Type, r.OperatorVersion, account = check.Type, check.OperatorVersion, check.Account
		r.Placements = append(r.Placements, Checked{t, check.Findings})
		if first := check.Findings[0]; first.Check == "credentials" && first.Result != resultOK {
			break // The other placements would show the same.
		}
	}

	r.Passed = r.passed()
	if o.Trial == nil {
		return r, nil
	}

	r.printChecks(o.Notes)
	var err error
	if r.Passed {
		if err := o.confirm(ctx, r.Placements[0]); err != nil {
			return nil, err
		}
		r.Steps, err = o.try(ctx)
		r.Passed, r.Interrupted = r.passed() && err == nil, errors.Is(err, context.Canceled)
	} else {
		o.note("Nothing was rented, because a check failed.")
	}

	r.redact(account)
	o.note("\nThe report leaves out account IDs and addresses. Read it before you attach it to an issue.\n")
	return r, err
}

func (o Options) note(format string, args ...any) {
	fmt.Fprintln(o.Notes, printable(fmt.Sprintf(format, args...), "\n"))
}

// PoolTargets returns the distinct placements that pools give to their members on a provider.
func PoolTargets(pools []v1alpha1.ProxyPool, provider string) (targets []Target) {
	for _, pool := range pools {
		template := pool.Spec.Template.Spec
		placements := pool.Spec.Placements
		if len(placements) == 0 {
			placements = []v1alpha1.PoolPlacement{{}}
		}

		for _, p := range placements {
			base, over := ptr.Deref(template.Placement,
				v1alpha1.Placement{}), ptr.Deref(p.Placement, v1alpha1.Placement{})
			t := Target{Port: ptr.Deref(template.Port, 0),
				Region: cmp.Or(over.Region, base.Region), Zone: cmp.Or(over.Zone, base.Zone),
				MachineType: cmp.Or(over.MachineType, base.MachineType), Image: cmp.Or(over.Image, base.Image)}
			if cmp.Or(p.Provider, template.Provider) == provider && !slices.Contains(targets, t) {
				targets = append(targets, t)
			}
		}
	}
	return targets
}
