package job

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
)

// runsWithResponses is how many of the last runs keep their rejected responses.
const runsWithResponses = 5

var notInFileName = regexp.MustCompile(`[^A-Za-z0-9.]+`)

// SaveResponses stores the bodies, and names their files in d. They end in .txt, so that opening one
// runs no script of the site.
func (j Job) SaveResponses(d *summary.Document, responses []runapi.RejectedResponse) error {
	dir := j.pathOf(d)
	for i, r := range responses {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		name := notInFileName.ReplaceAllString(fmt.Sprintf("%d-%.100s-%.40s", i+1, r.Host, r.Kind), "-")
		path := filepath.Join(dir, name+".txt")
		if err := atomicfile.Write(path, r.Body); err != nil {
			return err
		}
		d.Job.RejectedResponses = append(d.Job.RejectedResponses,
			summary.RejectedResponse{Host: r.Host, Kind: r.Kind, Status: r.Status, File: path})
	}
	return nil
}
