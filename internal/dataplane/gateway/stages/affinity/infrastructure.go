package affinity

import (
	"slices"
	"strings"
)

// infrastructureCookies are the names, in lower case, of the cookies that load balancers and CDNs
// give every visitor. A final * stands for any ending. Many are renewed with each response, so one
// POST would otherwise keep a whole crawl on its exit.
//
// A cookie that proves a login or a solved challenge does not belong here, because it may be valid for
// only one address. Examples are AWSELBAuthSessionCookie, NSC_AAAC, cf_clearance, _abck and datadome.
var infrastructureCookies = []string{
	"awsalb", "awsalbcors", "awsalbtg", "awsalbtgcors", "awsalbapp-*", "awselb", "awselbcors", // AWS
	"gclb", "gcilb", // Google Cloud
	"arraffinity*", "applicationgatewayaffinity*", "aslbsa", "aslbsacors", "tipmix", "x-ms-routing-name", // Azure
	"acw_tc", "cdn_sec_tc", "servercorsid", // Alibaba Cloud
	"x-oracle-bmc-lbs-route", "do-lb", "heroku-session-affinity", // other clouds
	"__cf_bm", "__cflb", "__cfruid", "_cfuvid", // Cloudflare
	"ak_bmsc", "bm_sv", "bm_mi", "bm_sz", "aka_a2", "akaalb_*", // Akamai
	"nlbi_*", "visid_incap_*", // Imperva
	"bigipserver*", "ts01*", "f5avr*", // F5
	"x-mapping-*", // Virtual Traffic Manager
	// These are the usual names in HAProxy, Apache and nginx.
	"serverid", "srvname", "routeid", "route", "srv_id", "ingresscookie",
}

func isInfrastructureCookie(name string) bool {
	name = strings.ToLower(name)
	return slices.ContainsFunc(infrastructureCookies, func(known string) bool {
		prefix, anyEnding := strings.CutSuffix(known, "*")
		return name == known || anyEnding && strings.HasPrefix(name, prefix)
	})
}
