package report

import (
	"context"
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// readUnreadable adds an item for each kind of object that the operator cannot read.
func (s *Status) readUnreadable(ctx context.Context, c *factory.API) (err error) {
	s.Unreadable, err = c.UnreadableKinds(ctx)
	for _, kind := range s.Unreadable {
		s.add(about("the operator's list of "+output.Printable(kind.Kind, "")+" objects", DescribeUnreadable(kind)))
	}
	return err
}

// DescribeUnreadable says since when the operator cannot read a kind, with the effect and the reason.
func DescribeUnreadable(kind client.UnreadableKind) string {
	reason := "the operator's log has the reason"
	if kind.Error != "" {
		reason = "the reason is: " + kind.Error
	}
	return output.Printable(fmt.Sprintf("the operator has not been able to read %s objects from Kubernetes since %s, so %s; %s",
		kind.Kind, kind.Since.Local().Format(time.DateTime), kind.Effect, reason), "")
}
