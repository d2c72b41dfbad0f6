package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// readOperator reads whether the operator is cut off, whether its gateways are alive, and since
// when it has counted their traffic.
func (s *Status) readOperator(ctx context.Context, in *factory.Installation, c *factory.API) error {
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}

	s.CutOffSince = status.CutOffSince
	if err := CheckCutOff(status); err != nil {
		s.add(about("the operator", err.Error()))
	} else if err := s.readUnreadable(ctx, c); err != nil { // A leader that is cut off reads no kind.
		return err
	}

	s.ClockAheadSeconds = status.ClockAheadSeconds
	s.Gateways = status.Gateways
	if time.Since(status.LeadingSince) < time.Hour {
		s.LastHour.Since = status.LeadingSince
	}
	if err := checkGateways(ctx, in, status.Gateways); err != nil {
		s.add(about("the gateway", err.Error()))
	}
	return nil
}

// CheckCutOff returns an error if the operator is cut off from its API server.
func CheckCutOff(status client.Status) error {
	if status.CutOffSince.IsZero() {
		return nil
	}
	return fmt.Errorf("the operator has been cut off from the Kubernetes API server since %s; it serves from its last state and changes no instance, "+
		"and with Valkey or --lease-startup-hold it leases no capped proxy", status.CutOffSince.Local().Format(time.TimeOnly))
}

// checkGateways returns one error for an outage, also if both this host and the operator have
// noticed it.
func checkGateways(ctx context.Context, in *factory.Installation, gateways *client.GatewayStatus) error {
	if err := checkLocalGateway(ctx, in); err != nil {
		return err
	}
	if gateways == nil || !gateways.Missing {
		return nil
	}
	if _, up, _ := in.Local(); up != nil {
		return fmt.Errorf("the gateway has stopped reporting to the operator; %s logs gateway may say why", in.Self())
	}
	return errors.New("no gateway is connected to the operator; check that the gateways are running, and read their logs")
}

// gatewayLine is the gateway's address, and how many replicas are connected if the operator knows that.
func (s *Status) gatewayLine() string {
	address := output.Printable(s.Gateway, "")
	if s.Gateways == nil {
		return cmp.Or(address, "none")
	}
	return fmt.Sprintf("%s (%d connected)", cmp.Or(address, "unknown address"), s.Gateways.Connected)
}

// shortHourNote is empty unless the operator has counted the traffic for less than an hour.
func (s *Status) shortHourNote() string {
	if s.LastHour.Since.IsZero() {
		return ""
	}
	return fmt.Sprintf(" (only since %s, when the operator started or took over)",
		s.LastHour.Since.Local().Format(time.TimeOnly))
}
