package gcp

import (
	"net/url"
	"strings"
)

// baseURL normalizes an endpoint for the SDK, which appends paths to it: it adds the default path
// and a trailing slash.
func baseURL(endpoint string) string {
	u, err := url.Parse(endpoint)
	if endpoint == "" || err != nil {
		return endpoint
	}
	if u.Path == "" || u.Path == "/" {
		u.Path = "/compute/v1/"
	}
	u.Path, u.RawPath = strings.TrimSuffix(u.Path, "/")+"/", ""
	return u.String()
}
