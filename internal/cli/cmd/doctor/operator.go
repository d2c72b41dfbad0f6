package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// logOf says where to read why a program is down.
func (d *doctor) logOf(program string) string {
	if err := report.CheckSpace(d.Installation); err != nil {
		return "; " + err.Error()
	}
	if _, up, _ := d.Installation.Local(); up != nil && !up.Serves() {
		return fmt.Sprintf("; epx up restarts it, and %s logs %s says why it stopped", d.Installation.Self(), program)
	}
	return "; check that " + program + " is running"
}

func (d *doctor) checkAPI(ctx context.Context) (_ string, err error) {
	var network *net.OpError
	if d.client, err = d.Installation.API(ctx); errors.As(err, &network) {
		return "", fmt.Errorf("%w%s", err, d.logOf("operator"))
	} else if err != nil {
		_, message := exit.Explain(ctx, err)
		return "", errors.New(message)
	}
	return "reached " + d.client.Where, nil
}

func (d *doctor) checkToken(ctx context.Context) (_ string, err error) {
	if d.proxies, err = factory.Collect(d.client.Proxies(ctx, client.ListOptions{PageSize: 1000})); errors.Is(err,
		client.ErrUnauthorized) {
		return "", exit.ErrWrongToken
	}
	return "accepted, and it can see " + output.Counted(len(d.proxies), "proxy", "proxies"), err
}

func (d *doctor) checkStorage(ctx context.Context) (string, error) {
	s, err := report.ReadStorage(ctx, d.Installation, d.client)
	s.Problems = append(s.Problems, s.Risks...)
	switch {
	case err != nil:
		return "", err
	case s.Failing:
		return "", errors.New(strings.Join(s.Problems, "; "))
	case len(s.Problems) > 0:
		return "", warningError{errors.New(strings.Join(s.Problems, "; "))}
	}
	return "no problem with the lease store", nil
}

func (d *doctor) checkProviders(ctx context.Context) (string, error) {
	// A leader that is cut off checks no provider. checkStorage has reported a status that cannot
	// be read.
	status, _ := d.client.Status(ctx)
	if err := report.CheckCutOff(status); err != nil {
		return "", warningError{err}
	}
	if kinds, _ := d.client.UnreadableKinds(ctx); len(kinds) > 0 {
		return "", warningError{errors.New(report.DescribeUnreadable(kinds[0]))}
	}
	if problems := report.InputProblems(d.Installation); len(problems) > 0 {
		return "", warningError{errors.New(strings.Join(problems, "; "))}
	}
	if !d.client.HasKube {
		return "not checked without access to Kubernetes", nil
	}

	var problems []string
	pool := d.selection.Attributes[v1alpha1.AttributePool]
	d.pools, problems = report.ObjectProblems(ctx, d.Installation, pool)
	switch {
	case len(problems) > maxProblems:
		return "", warningError{fmt.Errorf("%s; and %d more, see %s status",
			strings.Join(problems[:maxProblems], "; "), len(problems)-maxProblems, d.Installation.Self())}
	case len(problems) > 0:
		return "", warningError{errors.New(strings.Join(problems, "; "))}
	case pool != "":
		return "no problem is reported for the pool " + pool + " or its providers", nil
	}
	return "no provider or pool reports a problem", nil
}
