// Package scrapeauth admits only those clients to an HTTP handler that have RBAC permission to get
// its path. The API server checks the bearer token with a TokenReview, and the user's permission
// with a SubjectAccessReview.
//
// Clients that guess tokens cost the API server at most UnknownPerSecond reviews a second, and
// cannot lock out a client that was admitted within the last hour. The package replaces the
// delegation in k8s.io/apiserver to get that bound and an accurate 401, and because that package
// made the operator's binary a seventh larger.
package scrapeauth
