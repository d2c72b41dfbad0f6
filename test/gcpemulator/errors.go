package gcpemulator

import (
	"fmt"
	"net/http"
)

// apiError is an error response, in the format that the API has used since long before
// google.rpc.Status. See https://cloud.google.com/compute/docs/reference/rest/v1/instances/insert
// and, for a complete example, https://github.com/inspec/inspec-gcp/issues/301.
type apiError struct {
	code                    int
	reason, message, domain string
	status                  string // the name of a google.rpc.Code, which only some errors have
	retryAfter              string // the header, verbatim
	details                 []any
}

func (e *apiError) Error() string { return fmt.Sprintf("%d %s: %s", e.code, e.reason, e.message) }

func errNotFound(resource string) *apiError {
	return &apiError{code: http.StatusNotFound, reason: "notFound", message: "The resource '" + resource + "' was not found"}
}

func errExists(resource string) *apiError {
	return &apiError{code: http.StatusConflict, reason: "alreadyExists", message: "The resource '" + resource + "' already exists"}
}

// errInvalid rejects a field of the request. field is in the API's spelling, such as
// "resource.name" or "zone".
func errInvalid(field, value, why string) *apiError {
	return &apiError{
		code: http.StatusBadRequest, reason: "invalid",
		message: fmt.Sprintf("Invalid value for field '%s': '%s'. %s", field, value, why),
	}
}

func errQuota(metric string, limit float64, region string) *apiError {
	return &apiError{
		code: http.StatusForbidden, reason: "quotaExceeded", domain: "usageLimits",
		message: fmt.Sprintf("Quota '%s' exceeded.  Limit: %.1f in region %s.", metric, limit, region),
	}
}

// errUnreachable is the response to a call in an unreachable zone.
func errUnreachable(zone string) *apiError {
	return &apiError{
		code: http.StatusServiceUnavailable, reason: "backendError",
		message: "The zone '" + zone + "' is unreachable. Please try again later.", status: "UNAVAILABLE",
	}
}

// body returns the error's JSON object.
func (e *apiError) body() map[string]any {
	domain := e.domain
	if domain == "" {
		domain = "global"
	}

	inner := map[string]any{
		"code": e.code, "message": e.message,
		"errors": []any{map[string]any{"message": e.message, "domain": domain, "reason": e.reason}},
	}
	if e.status != "" {
		inner["status"] = e.status
	}
	if len(e.details) > 0 {
		inner["details"] = e.details
	}
	return map[string]any{"error": inner}
}
