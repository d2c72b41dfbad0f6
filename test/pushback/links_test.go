package pushback_test

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// The site is nginx with secure_link, and the client is wget, which fetches an index and then its links over one connection.
func TestLinksThatAreSignedForAnAddressCostFewRejections(t *testing.T) {
	for _, members := range []int{8, 40} {
		t.Run(fmt.Sprint(members, " proxies"), func(t *testing.T) {
			simulate(t, func(s *setup) check {
				listOf(s, members)
				s.clients = 1
				s.pages = 21
				s.personalize = func(_ int, req *message.Request) {
					if req.Path != "/page/0" {
						addParameter(req, fmt.Sprintf("md5=%.16x&expires=2147483647", sha256.Sum256([]byte(req.Path))))
					}
				}

				signedFor := ""
				s.model = when(func(v *visit) bool {
					if v.url == "/page/0" && signedFor == "" {
						signedFor = v.address
					}
					return v.page() > 0 && v.address != signedFor
				}, forbidden)
				return bounds{rejected: 5}.check
			})
		})
	}
}
