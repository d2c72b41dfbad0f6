package pushback_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// This file has the things that tie a request to one user: cookies, keys, and the state that a site
// keeps.

const (
	apiKey = "the-key-of-a-client"
	// Each visit of cursorPath takes the next batch of its cursor, whose number is in batchField.
	cursorPath, batchField = "/cursor", "X-Batch"
	sessionCookie          = "PHPSESSID="
)

// personalization changes a request of the client with that number.
type personalization = func(client int, req *message.Request)

func together(all ...personalization) personalization {
	return func(client int, req *message.Request) {
		for _, change := range all {
			change(client, req)
		}
	}
}

func addField(req *message.Request, name, value string) {
	req.Fields = append(req.Fields, message.Field{Name: name, Value: value})
}

func addParameter(req *message.Request, parameter string) {
	separator := "?"
	if strings.Contains(req.Path, "?") {
		separator = "&"
	}
	req.Path += separator + parameter
}

func trackingCookie(_ int, req *message.Request) { addField(req, "Cookie", "_ga=GA1.2.3") }

func ownCookie(client int, req *message.Request) {
	addField(req, "Cookie", fmt.Sprint(sessionCookie, client))
}

func keyInField(_ int, req *message.Request) { addField(req, "X-Api-Key", apiKey) }

func keyInURL(_ int, req *message.Request) { addParameter(req, "api_key="+apiKey) }

func withQuery(_ int, req *message.Request) { addParameter(req, "sort=new") }

func ownAccount(client int, req *message.Request) {
	req.Path = fmt.Sprint("/account/", client, req.Path)
}

func withUUID(_ int, req *message.Request) {
	id := sha256.Sum256([]byte(req.Path))
	req.Path = fmt.Sprintf("/item/%x-%x-%x-%x-%x%s", id[:4], id[4:6], id[6:8], id[8:10], id[10:16], req.Path)
}

func polling(_ int, req *message.Request) { req.Path = "/latest" }

func cursorInQuery(client int, req *message.Request) {
	req.Path = fmt.Sprint(cursorPath, "?id=c", client)
}

// cursorInSession uses a cursor that the site finds by the session cookie. Each batch has a
// different URL, which the site ignores.
func cursorInSession(client int, req *message.Request) {
	req.Path = cursorPath + req.Path
	ownCookie(client, req)
}

// cursor returns the name of the cursor that v takes a batch from, or "".
func (v *visit) cursor() string {
	switch path, query, _ := strings.Cut(v.url, "?"); {
	case path == cursorPath:
		parameters, _ := url.ParseQuery(query)
		return parameters.Get("id")
	case strings.HasPrefix(path, cursorPath) && strings.HasPrefix(v.cookie, sessionCookie):
		return v.cookie
	}
	return ""
}

// noteBatch counts the batches that the client's cursor has skipped before this response.
func (w *world) noteBatch(client int, resp *message.Response) {
	batch, err := strconv.Atoi(valueOf(resp, batchField))
	if err != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.result.skippedBatches += batch - w.lastBatch[client] - 1
	w.lastBatch[client] = batch
}

// slowEvery delays every nth served request by four seconds.
func slowEvery(n int) func(*visit) time.Duration {
	served := 0
	return func(*visit) time.Duration {
		served++
		if served%n == 0 {
			return 4 * time.Second
		}
		return 0
	}
}

// worksOnce responds with used to each page that m has served before.
func worksOnce(used *rejection, m model) model {
	served := map[string]bool{}
	return func(v *visit) *rejection {
		if r := m(v); r != nil || v.page() < 0 {
			return r
		}
		if served[v.path()] {
			return used
		}
		served[v.path()] = true
		return nil
	}
}

// tiesCookies refuses a cookie that it has first seen from another address.
func tiesCookies() model {
	addresses := map[string]string{}
	return when(func(v *visit) bool {
		if v.cookie != "" && addresses[v.cookie] == "" {
			addresses[v.cookie] = v.address
		}
		return v.cookie != "" && addresses[v.cookie] != v.address
	}, status(http.StatusForbidden))
}

var (
	fromCache   = status(http.StatusOK).with("Age", "60").with("X-Cache", "HIT")
	toHomePage  = status(http.StatusFound).with("Location", "/en/")
	isFrontPage = func(v *visit) bool { return v.path() == "/" }
)
