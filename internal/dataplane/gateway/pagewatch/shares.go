package pagewatch

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/runs"
)

// maxShares bounds the epx runs that are tracked for one group. It is more than a principal can
// have at once, so only a run that has ended is likely to be dropped.
const maxShares = 128

// shares says how many responses of a group each epx run has counted as pages. The run with the
// most recent response comes last.
type shares []share

type share struct {
	run       *runs.Run
	responses int64
}

// add adds responses, which can be negative, to the count of run. It does nothing if run is nil.
func (s *shares) add(run *runs.Run, responses int64) {
	if run == nil {
		return
	}

	if i := slices.IndexFunc(*s, func(known share) bool { return known.run == run }); i >= 0 {
		responses += (*s)[i].responses
		*s = slices.Delete(*s, i, i+1)
	}

	if len(*s) == maxShares {
		*s = slices.Delete(*s, 0, 1)
	}
	if responses > 0 {
		*s = append(*s, share{run: run, responses: responses})
	}
}

// revoke tells each run that its responses were copies of page, and forgets them.
func (s *shares) revoke(page *losses.UnknownPage) {
	for _, share := range *s {
		share.run.Revoke(losses.Copies{UnknownPage: *page, Responses: share.responses})
	}
	*s = nil
}

// restore tells each run that the responses which it counted as copies of page were real pages
// after all.
func (s *shares) restore(page *losses.UnknownPage) {
	for _, share := range *s {
		share.run.Revoke(losses.Copies{UnknownPage: *page, Responses: -share.responses})
	}
}
