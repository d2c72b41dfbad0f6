package operator

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"time"
)

const (
	// All soakCrawlers work during the first two fifths of a wave, and only quietCrawlers during
	// the remainder. The first fastCrawlers of them make most of the requests.
	soakCrawlers, fastCrawlers, quietCrawlers = 34, 10, 3
	// A page counts as lost after soakTries tries. The pauses between the tries add up to 31 s,
	// which is twice the time that a takeover may take.
	soakTries = 12
)

// visit is a series of pages from one site. It keeps one connection to a gateway until that fails.
type visit struct {
	*soak
	site    *soakSite
	gateway int
	// A visit uses plain requests, a tunnel, or a tunnel with a session.
	plain   bool
	session string
	conn    *tunnel
}

func (s *soak) crawlSites(ctx context.Context, worker int, sites []*soakSite) {
	pace, pages := 200*time.Millisecond, 20
	if worker >= fastCrawlers {
		// These are slow enough to use a tunnel more than a second after a ban, unless the gateway
		// has closed it.
		pace, pages = 2*time.Second, 4
	}
	working := func() bool { return worker < quietCrawlers || time.Since(s.began)%soakWave < soakWave*2/5 }

	n := 0
	s.work(ctx, func() {
		n++
		idle(ctx, pace)
		v := &visit{soak: s, site: sites[rand.N(len(sites))], gateway: rand.N(2), plain: worker%3 == 0}
		if worker%3 == 1 {
			v.session = fmt.Sprintf("s%d-%d", worker, n)
		}

		for page := 0; page < pages && working() && !s.resting.Load() && ctx.Err() == nil; page++ {
			v.fetch(fmt.Sprintf("/%d/%d/%d", worker, n, page))
			idle(ctx, pace)
		}
		v.disconnect()
	})
}

// fetch gets one page. After a failure it waits, and tries again through the other gateway.
func (v *visit) fetch(path string) {
	began := time.Now()
	var failures []string
	for try := range soakTries {
		if try > 0 {
			v.count("retries", 1)
			idle(v.Context(), min(50*time.Millisecond<<try, 5*time.Second))
		}

		err := v.try(path)
		if err == nil {
			v.count("pages", 1)
			v.mu.Lock()
			defer v.mu.Unlock()
			v.counts["slowest_page_seconds"] = max(v.counts["slowest_page_seconds"], time.Since(began).Seconds())
			v.counts["most_tries"] = max(v.counts["most_tries"], float64(try+1))
			return
		}

		failures = append(failures, clockOf(time.Now())+" "+err.Error())
		v.disconnect()
		v.gateway = 1 - v.gateway
	}

	v.count("pages_lost", 1)
	v.note("lost %s%s (session %q):\n%s", v.site.address, path, v.session, strings.Join(failures, "\n"))
}

func (v *visit) try(path string) error {
	g := v.gateways[v.gateway].Load()
	if err := v.connect(g); err != nil {
		return err
	}

	v.conn.SetDeadline(time.Now().Add(15 * time.Second))
	if v.plain {
		fmt.Fprintf(v.conn, "GET http://%s%s HTTP/1.1\r\nHost: %[1]s\r\nProxy-Authorization: %[3]s\r\n\r\n", v.site.address, path, g.authorization("pool=de"))
	} else {
		fmt.Fprintf(v.conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path, v.site.address)
	}

	resp, err := http.ReadResponse(v.conn.in, nil)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(resp.Body)
	exit := resp.Header.Get("X-Exit")
	switch {
	case err != nil:
		return err
	case resp.StatusCode == http.StatusForbidden && exit != "":
		return fmt.Errorf("%s is banned, and the report got the status %d", exit, v.report(exit, cmp.Or(v.conn.proxy, resp.Header.Get("X-Egress-Proxy"))))
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("GET: %s", resp.Status)
	case string(body) != pageOf(path):
		v.Errorf("the page %s has the wrong content: %.100q", path, body)
	}
	return nil
}

func (v *visit) connect(g *gatewayProcess) (err error) {
	var conn *tunnel
	switch {
	case v.conn != nil:
		return nil
	case v.plain:
		conn = &tunnel{}
		conn.Conn, err = net.Dial("tcp", g.address)
		conn.in = bufio.NewReader(conn.Conn)
	case v.session != "":
		conn, err = g.connect(v.site.address, "pool=de", "session="+v.session, "ttl=5")
	default:
		conn, err = g.connect(v.site.address, "pool=de")
	}
	if err == nil {
		v.conn = conn
	}
	return err
}

func (v *visit) disconnect() {
	if v.conn != nil {
		v.conn.Close()
		v.conn = nil
	}
}

// report reports a ban once, and returns the status. If that fails, the next request through the
// exit leads to another report.
func (v *visit) report(exit, proxy string) int {
	path, body := "/v1/sessions/"+v.session+"/report", `{"result":"banned"}`
	if host, _, _ := net.SplitHostPort(v.site.address); v.session == "" {
		path, body = "/v1/cooldowns", fmt.Sprintf(`{"result":"banned","proxy":%q,"target":%q}`, proxy, host)
	}

	sent := time.Now()
	status := v.operator.crawler(v.T, testToken).send(http.MethodPost, path, "", body).status
	if status == http.StatusNoContent {
		v.count("bans", 1)
		v.site.acknowledged(exit, soakBan{period{time.Now(), sent.Add(soakCooldown)}, proxy, v.session})
	}
	return status
}
