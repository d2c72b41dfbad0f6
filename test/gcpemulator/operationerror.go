package gcpemulator

import (
	"net/http"
	"strings"

	"cloud.google.com/go/compute/apiv1/computepb"
)

// Stockout returns the failure of an insert in a zone that has no capacity. The zones in available
// have some.
func Stockout(zone string, available ...string) *Late {
	return &Late{ZonesAvailable: available, Errors: []OperationError{{
		"ZONE_RESOURCE_POOL_EXHAUSTED_WITH_DETAILS",
		"The zone '" + zone + "' does not have enough resources available to fulfill the request.  '(resource type:compute)'.",
	}}}
}

// statusOf is the HTTP status that an operation carries with an error of that code.
// https://cloud.google.com/compute/docs/troubleshooting/troubleshooting-resource-availability and
// https://cloud.google.com/compute/resource-usage
func statusOf(code string) int32 {
	switch code {
	case "ZONE_RESOURCE_POOL_EXHAUSTED", "ZONE_RESOURCE_POOL_EXHAUSTED_WITH_DETAILS", "STOCKOUT", "INTERNAL_ERROR":
		return http.StatusServiceUnavailable
	case "QUOTA_EXCEEDED", "PERMISSIONS_ERROR":
		return http.StatusForbidden
	case "RESOURCE_NOT_FOUND":
		return http.StatusNotFound
	case "OPERATION_CANCELED_BY_USER", "RESOURCE_ALREADY_EXISTS":
		return http.StatusConflict
	}
	return http.StatusBadRequest
}

func httpMessage(status int32) string {
	switch status {
	case http.StatusServiceUnavailable:
		return "SERVICE UNAVAILABLE"
	case http.StatusForbidden:
		return "FORBIDDEN"
	case http.StatusNotFound:
		return "NOT FOUND"
	case http.StatusConflict:
		return "CONFLICT"
	}
	return "BAD REQUEST"
}

// details returns the details that the API attaches to an error with that code. For complete
// examples, see https://github.com/kubernetes/k8s.io/issues/9834 and
// https://github.com/CCExtractor/sample-platform/issues/901.
func (op *operation) details(code string, late *Late) []*computepb.ErrorDetails {
	switch code {
	case "ZONE_RESOURCE_POOL_EXHAUSTED", "ZONE_RESOURCE_POOL_EXHAUSTED_WITH_DETAILS":
		return []*computepb.ErrorDetails{
			{Help: &computepb.Help{Links: []*computepb.HelpLink{{
				Description: new("Troubleshooting documentation"), Url: new("https://cloud.google.com/compute/docs/resource-error"),
			}}}},
			{LocalizedMessage: &computepb.LocalizedMessage{
				Locale: new("en-US"), Message: new("This machine type is currently unavailable in the zone."),
			}},
			{ErrorInfo: &computepb.ErrorInfo{
				Domain: new("compute.googleapis.com"), Reason: new("resource_availability"),
				Metadatas: map[string]string{"zone": last(op.scope), "zonesAvailable": strings.Join(late.ZonesAvailable, ","), "attachment": ""},
			}},
		}
	case "QUOTA_EXCEEDED":
		return []*computepb.ErrorDetails{{QuotaInfo: &computepb.QuotaExceededInfo{
			MetricName: new("compute.googleapis.com/cpus"), LimitName: new("CPUS-per-project-region"),
		}}}
	}
	return nil
}
