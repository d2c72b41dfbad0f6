package gcp

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"google.golang.org/api/googleapi"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// noZoneError says that the project has no zone of that name.
type noZoneError struct{ zone, project string }

func (e *noZoneError) Error() string {
	return fmt.Sprintf("placement.zone %q is not a zone of project %s", e.zone, e.project)
}

// inZone returns a *noZoneError if a request was rejected because the project has no such zone.
// Otherwise it returns err unchanged.
//
// The API does not report a missing zone clearly: depending on the method, it responds with an
// invalid value (400), a denied permission (403) or a missing resource (404). Each of these can
// have other causes, and a misspelled zone must neither count as the operator being denied nor
// block the deletion of its Proxy forever. So inZone checks the project's list of zones, which does
// not depend on the zone in question.
func (p *Provider) inZone(ctx context.Context, zone string, err error) error {
	answer, ok := errors.AsType[*googleapi.Error](err)
	if !ok || answer.Code != http.StatusBadRequest &&
		answer.Code != http.StatusForbidden && answer.Code != http.StatusNotFound {
		return err
	}

	known, listErr := p.api.zones(ctx)
	if listErr != nil || len(known) == 0 || known[zone] {
		return err // If listing the zones failed, that error has already been logged.
	}
	return &noZoneError{zone, p.config.Project}
}

// zones lists the names of the project's zones.
func (s *service) zones(ctx context.Context) (map[string]bool, error) {
	all := map[string]bool{}
	err := cloudvm.EachPage(func(token string) (string, error) {
		page, err := s.api.Zones.List(s.project).MaxResults(pageSize).PageToken(token).Fields("nextPageToken",
			"items(name)").Context(ctx).Do()
		if err != nil {
			return "", err
		}

		for _, z := range page.Items {
			all[z.Name] = true
		}
		return page.NextPageToken, nil
	})
	return all, done(ctx, verbList, "zones", "", err)
}

// nowhere reports whether err means that the zone does not exist.
func nowhere(err error) bool {
	_, ok := errors.AsType[*noZoneError](err)
	return ok
}
