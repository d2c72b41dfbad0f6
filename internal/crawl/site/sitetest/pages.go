// Package sitetest has an example of each block page that package site knows. The examples were
// written for the tests, and are not copies of real pages.
package sitetest

import (
	"io"
	"net/http"
	"strings"
)

// Page is an HTML response with which a bot defence blocks a request.
type Page struct {
	Defence string
	Status  int
	// Field is one line of the response's header, or empty.
	Field string
	Body  string
}

// Pages has one example for each way in which package site recognizes a block page.
var Pages = []Page{
	{"Akamai", 200, "", `<META HTTP-EQUIV="Refresh" content="5; URL='/a?bm-verify=AAQ'" />`},
	{"Akamai", 200, "", `<div id="sec-if-cpt-container" role="main"></div>`},
	{"Akamai", 200, "", `<title>Challenge Validation</title><iframe id="sec-cpt-if"></iframe>`},
	{"Amazon", 200, "", `<form action="/errors/validateCaptcha"></form>`},
	{"Anubis", 401, "", `<script id="anubis_challenge" type="application/json">{}</script>`},
	{"Anubis", 307, "Location: https://gate.test/.within.website/?redir=%2F", ""},
	{"CrowdSec", 200, "", `<title>CrowdSec Captcha</title>`},
	{"F5", 200, "", `<title>Request Rejected</title><body>Your support ID is: 17</body>`},
	{"Fastly", 200, "", `<link href="/_fs-ch-1/a.css"><title>Client Challenge</title>`},
	{"HUMAN", 200, "", "<style>" + strings.Repeat("p{top:0}", 1700) + `</style><div id='px-captcha'></div>`},
	{"Imperva", 404, "", `<iframe src="/_Incapsula_Resource?x=1">Incapsula incident ID: 1</iframe>`},
	{"Imperva", 200, "", `<script>load("/_Incapsula_Resource?x=1")</script><iframe src="/test"></iframe>`},
	{"Imperva", 200, "", `<script src="/_Incapsula_Resource?SWJIYLWA=5074a74400,719d00"></script>`},
	{"Imperva", 200, "", "<title>\n  Pardon Our Interruption\n</title>"},
	{"Imunify360", 200, "", `<title>One moment, please...</title>`},
	{"Radware", 302, "Location: https://validate.perfdrive.com?ssa=1", ""},
	{"Radware", 200, "", `<title>Radware Captcha Page</title>`},
	{"Radware", 200, "", `<title lang="en">ShieldSquare Captcha</title>`},
	{"SiteGround", 202, "SG-Captcha: challenge", ""},
	{"SiteGround", 202, "", `<meta http-equiv="refresh" content="0;/.well-known/sgcaptcha/?r=%2F">`},
	{"Sucuri", 200, "", `<title>You are being redirected...</title><script>var sucuri_cloudproxy_js=''</script>`},
}

// Send responds with the page.
func (p Page) Send(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/html")
	if name, value, found := strings.Cut(p.Field, ": "); found {
		w.Header().Set(name, value)
	}
	w.WriteHeader(p.Status)
	_, _ = io.WriteString(w, p.Body) // the client may have left
}
