package gcp

import (
	"net/url"
	"strings"
)

// baseURL is an endpoint as the SDK wants it: paths are appended to what ends in a slash.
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
