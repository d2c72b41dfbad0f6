package site

import (
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// These prefixes begin the keys that replace Site.Key for a set of requests that is paused or paced
// separately, such as the requests to one section of a host. No Site and no host has such a key.
const (
	sectionKeyPrefix  = "section "
	ownerKeyPrefix    = "owner "
	platformKeyPrefix = "platform "
	loginKeyPrefix    = "login "
)

// CrawlDelayKey returns the key under which requests are paced by the crawl delay in a host's
// robots.txt.
func CrawlDelayKey(host string) string { return "crawl-delay " + host }

// SectionKey returns the key for a section of a host. The section is "/" for the whole host, or a
// slash and the first segment of a path.
func SectionKey(host, section string) string { return sectionKeyPrefix + host + section }

// ParseSectionKey returns the host and the section of a SectionKey. ok is false for any other key.
func ParseSectionKey(key string) (host, section string, ok bool) {
	rest, ok := strings.CutPrefix(key, sectionKeyPrefix)
	slash := strings.IndexByte(rest, '/')
	if !ok || slash < 0 {
		return "", "", false
	}
	return rest[:slash], rest[slash:], true
}

// OwnerKey returns the key for the requests of one principal, or of one of its credentials, to the
// site with the key siteKey. owner contains no secret.
func OwnerKey(siteKey, owner string) string { return ownerKeyPrefix + siteKey + " " + owner }

// ParseOwnerKey returns the site's key within an OwnerKey. ok is false for any other key.
func ParseOwnerKey(key string) (siteKey string, ok bool) {
	rest, ok := strings.CutPrefix(key, ownerKeyPrefix)
	if !ok {
		return "", false
	}
	siteKey, _, _ = strings.Cut(rest, " ")
	return siteKey, ok
}

// LoginKey returns the key for the requests with one set of cookies and authorization, to the site
// or scope that key names. login is a keyed hash.
func LoginKey(key, principal string, login uint64) string {
	return loginKeyPrefix + strconv.FormatUint(login, 16) + " " + principal + " " + key
}

// IsLoginKey reports whether key is a LoginKey.
func IsLoginKey(key string) bool { return strings.HasPrefix(key, loginKeyPrefix) }

// PlatformKey returns the key under which the requests of one principal are paused and paced for
// all hosts of a hosting platform, such as Shopify, that share one rate limit.
func PlatformKey(platform, principal string) string {
	return platformKeyPrefix + platform + " " + principal
}

// ParsePlatformKey returns the name of the hosting platform in a key that PlatformKey has made. ok
// is false for any other key.
func ParsePlatformKey(key string) (platform string, ok bool) {
	rest, ok := strings.CutPrefix(key, platformKeyPrefix)
	if !ok {
		return "", false
	}
	platform, _, _ = strings.Cut(rest, " ")
	return platform, ok
}

// CanShareCookies reports whether one host can set a cookie that the other gets.
func CanShareCookies(host, other string) bool {
	return message.RegisteredDomain(host) == message.RegisteredDomain(other)
}
