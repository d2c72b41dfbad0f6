package report

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
)

// recentLoss is how long a loss of the lease store's content is worth mentioning.
const recentLoss = 15 * time.Minute

// Storage is what is wrong with the lease store, and with the disk of epx up.
type Storage struct {
	Problems []string
	// Risks have lost nothing so far, as far as the operator knows.
	Risks []string
	// Failing says that changes are not being saved.
	Failing bool
}

// ReadStorage checks the lease store and the disk.
func ReadStorage(ctx context.Context, in *factory.Installation, c *factory.API) (s Storage, err error) {
	status, err := c.Status(ctx)
	if err != nil {
		return s, err
	}

	switch store := status.LeaseStore; {
	case store == nil:
	case !store.Available:
		s.Failing = true
		s.Problems = append(s.Problems,
			"the lease store is failing, so capped proxies cannot be leased and a restart would lose recent "+
				"sessions and cooldowns; "+in.Self()+" logs operator shows the error")
	case time.Since(store.LostAt) < recentLoss:
		s.Problems = append(s.Problems,
			fmt.Sprintf("the lease store was found damaged or empty at %s, so earlier leases, sessions and cooldowns may be lost",
				store.LostAt.Local().Format(time.TimeOnly)))
	}

	if store := status.LeaseStore; store != nil && store.EvictionPolicy != "" {
		s.Risks = append(s.Risks,
			fmt.Sprintf("a full lease store would drop leases, sessions and spending, because its maxmemory-policy is %q; "+
				"set that to noeviction, and restart the operator to check it again", store.EvictionPolicy))
	}

	if err := CheckSpace(in); err != nil {
		s.Problems = append(s.Problems, err.Error())
	}
	return s, nil
}

// CheckSpace returns an error if commands are meant for an epx up or epx serve whose disk is nearly
// full.
func CheckSpace(in *factory.Installation) error {
	dir, up, _ := in.Local()
	switch {
	case up == nil:
		return nil
	case up.Serves():
		return dir.CheckSpaceToServe()
	}
	return dir.CheckSpace()
}

// WithDiskProblem adds a lack of disk space to err, because the programs that fail from it rarely
// say so.
func WithDiskProblem(in *factory.Installation, err error) error {
	return errors.Join(err, CheckSpace(in))
}

// InputProblems returns what is wrong with the files and the lists of epx serve or epx up.
func InputProblems(in *factory.Installation) []string {
	if dir, up, _ := in.Local(); up != nil {
		return dir.Problems()
	}
	return nil
}

// ReceiverSubject is the subject of the item about a failing --notify-url.
const ReceiverSubject = "the receiver of --notify-url"

func receiverProblems(in *factory.Installation) []attention.Item {
	dir, up, _ := in.Local()
	if up == nil {
		return nil
	}
	if failure := dir.Receiver().Failure; failure != "" {
		return []attention.Item{minor(about(ReceiverSubject, "messages do not reach --notify-url: "+failure))}
	}
	return nil
}

// checkPublicCertificate returns an error if its files would stop the next start, or soon will.
func checkPublicCertificate(in *factory.Installation) error {
	if _, up, _ := in.Local(); up != nil && up.Public != nil {
		return up.Public.Check(time.Now())
	}
	return nil
}

// checkLocalGateway returns an error if the gateway of epx up is down. That of a cluster need not
// be reachable from this host.
func checkLocalGateway(ctx context.Context, in *factory.Installation) error {
	_, up, _ := in.Local()
	if up == nil {
		return nil
	}

	u, err := url.Parse(up.Gateway)
	if err != nil {
		return err
	}

	conn, err := factory.DialURL(ctx, u)
	if err != nil {
		return fmt.Errorf("the gateway is not reachable; %s logs gateway says why it stopped", in.Self())
	}
	return conn.Close()
}
