//go:build linux

package main

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"text/template"
	"time"

	"go.yaml.in/yaml/v3"
)

//go:embed rows.yaml
var builtInRows []byte

// mostRows bounds a file of rows.
const mostRows = 80

// row is one way in which a server pushes back, and what a crawl of it must achieve. It has at most
// one of Nginx, HAProxy and Apache. Without any, its hosts refuse connections. The servers' lines
// are inserted into configs.tmpl, and can use the exported fields of site.
type row struct {
	Name  string
	Nginx *nginxLines
	// HAProxy has lines for the frontend, and Apache for the main server.
	HAProxy, Apache string
	// Varnish has lines for vcl_recv, and Express the options of express-rate-limit. Either runs
	// between the web server and the application.
	Varnish, Express string
	// Fail2ban has lines for a jail.
	Fail2ban string
	// Outage creates the file {{.Dir}}/outage for the time For, once After requests have reached
	// the application. With Stop, the server does not run during that time.
	Outage struct {
		After int64
		For   time.Duration
		Stop  bool
	}
	// Client is chromium or curl_cffi, and needs HAProxy. It crawls with mirror, after one page
	// through a plain tunnel. With inspect, it must get no page.
	Client string
	// Pages is how many pages the crawler requests, and Hosts is the number of host names that they
	// are spread over.
	Pages, Hosts int
	// Path is a template for the path of a page, given its number from 1.
	Path string
	// Search adds Pages pages below /search, which have their own connections. Seconds is the
	// shortest time in which the server's limit allows them all. Both they and the other pages must
	// arrive at two thirds of the possible speed.
	Search struct {
		Pages   int
		Seconds float64
	}
	// Window makes the crawl a timed one. In the time For that begins at From, it must get Share of
	// the Possible pages.
	Window struct {
		From, For       time.Duration
		Possible, Share float64
	}
	// Every makes the crawler a monitor, which has one connection and sends at most one request in
	// each such interval.
	Every time.Duration
	// PageTime is how long the application takes to respond.
	PageTime time.Duration `yaml:"pageTime"`
	// Cookie is sent with each request.
	Cookie string
	// Listed is the number of imported proxies that the crawl uses instead of a pool.
	Listed int
	// Frameworks lets Scrapy and Crawlee crawl the row through its Listed proxies, of which the first
	// Dead refuse connections. Their bounds apply to the sum of such rows, and replace Bounds.
	Frameworks bool
	Dead       int
	// Mocks gives the frameworks flaky mock proxies in place of Listed ones. Such a row has its own
	// bounds, and stays out of the sum.
	Mocks *mocks
	// LeastSeconds is the shortest time in which the frameworks' concurrency and the server's limit
	// allow all pages, or 0 if that is not known.
	LeastSeconds float64 `yaml:"leastSeconds"`
	// SecondNight repeats each framework's crawl behind the gateway as the next run of the same job.
	SecondNight bool `yaml:"secondNight"`
	// Rotate lets the pool replace banned exits.
	Rotate bool
	// Bans says that the server rejects only exits that it has banned, so the pool may replace no
	// other exit.
	Bans bool
	// KeepUp lowers Bounds.Seconds to Margin.Times the retry loop's time plus Margin.Seconds, if
	// the loop finishes.
	KeepUp bool `yaml:"keepUp"`
	Margin struct{ Times, Seconds float64 }
	// LoopSpeed has shares of the retry loop's pages a second. The crawl must reach Least, and
	// should reach Goal.
	LoopSpeed struct{ Least, Goal float64 } `yaml:"loopSpeed"`
	// Median crawls two more copies of the site, and applies Bounds.Rejected to the median of the
	// three crawls.
	Median bool
	// Bounds are upper limits, and .inf turns one off. Lost counts the pages that are never
	// obtainable. Bought counts the exits that the pool creates beyond its size, and Slowest is the
	// seconds of one request.
	Bounds struct{ Lost, Rejected, Bought, Seconds, Slowest float64 }
}

// nginxLines has lines for these blocks. Upstream replaces the application's server line.
type nginxLines struct{ HTTP, Upstream, Server, Location string }

func defaultRow() row {
	r := row{Pages: 200, Hosts: 1, Path: "/page/{{.}}", PageTime: 40 * time.Millisecond, Rotate: true}
	r.Margin.Times = 1.5
	r.Margin.Seconds = 30
	r.Bounds.Rejected = 80
	r.Bounds.Seconds = 150
	r.Bounds.Slowest = math.Inf(1)
	return r
}

// loadRows returns the rows of a file, or the built-in ones. names is a comma-separated list that
// selects some of them.
func loadRows(file, names string) (rows []row, err error) {
	text := builtInRows
	if file != "" {
		if text, err = os.ReadFile(file); err != nil {
			return nil, err
		}
	}
	if rows, err = parseRows(text); err != nil || names == "" {
		return rows, err
	}

	known := []string{allFrameworks}
	for _, r := range rows {
		known = append(known, r.Name)
	}
	wanted := strings.Split(names, ",")
	for _, name := range wanted {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("there is no row %q; the rows are %s", name, strings.Join(append(known, proxyRowNames()...), ", "))
		}
	}

	isWanted := func(r row) bool {
		return slices.Contains(wanted, r.Name) || r.Frameworks && slices.Contains(wanted, allFrameworks)
	}
	return slices.DeleteFunc(rows, func(r row) bool { return !isWanted(r) }), nil
}

func parseRows(text []byte) (rows []row, err error) {
	documents := yaml.NewDecoder(bytes.NewReader(text))
	documents.KnownFields(true)
	for {
		r := defaultRow()
		err := documents.Decode(&r)
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			err = r.validate(rows)
		}
		if err != nil {
			return nil, fmt.Errorf("row %d (%s): %w", len(rows)+1, r.Name, err)
		}
		rows = append(rows, r)
	}

	if len(rows) == 0 || len(rows) > mostRows {
		return nil, fmt.Errorf("there must be 1 to %d rows", mostRows)
	}
	return rows, nil
}

func (r row) validate(earlier []row) error {
	switch {
	case !regexp.MustCompile(`^[a-z][a-z0-9_]{0,29}$`).MatchString(r.Name):
		return errors.New("name must have up to 30 lower-case letters, digits and underscores, and begin with a letter")
	case slices.ContainsFunc(earlier, func(other row) bool { return other.Name == r.Name }):
		return errors.New("an earlier row has the same name")
	case len(r.servers()) > 1:
		return errors.New("only one of nginx, haproxy and apache can be set")
	case len(r.servers()) == 0 && (r.Fail2ban != "" || r.Outage.For > 0 || len(r.backends()) > 0):
		return errors.New("fail2ban, outage, varnish and express need one of nginx, haproxy and apache")
	case len(r.backends()) > 1:
		return errors.New("only one of varnish and express can be set")
	case r.Listed < 0 || r.Listed > mostListed:
		return fmt.Errorf("listed must be 0 to %d", mostListed)
	case r.Frameworks && (r.Listed == 0 && r.Mocks == nil || len(r.servers()) == 0):
		return errors.New("frameworks needs a server, and listed or mocks")
	case r.Mocks != nil && (!r.Frameworks || r.Nginx == nil || r.Listed > 0):
		return errors.New("mocks needs frameworks and nginx, and no listed")
	case r.LeastSeconds != 0 && (!r.Frameworks || r.LeastSeconds < 0):
		return errors.New("leastSeconds needs frameworks, and must not be negative")
	case r.SecondNight && !r.Frameworks:
		return errors.New("secondNight needs frameworks")
	case r.Frameworks && r.setsOwnCrawler():
		return errors.New("frameworks cannot be combined with client, search, window, hosts, outage, cookie or every")
	case r.Dead != 0 && (!r.Frameworks || r.Dead < 0 || r.Dead >= r.Listed):
		return errors.New("dead needs frameworks, and must be 0 or more and less than listed")
	case r.Search.Pages > 0 && (r.Search.Seconds <= 0 || r.Client != ""):
		return errors.New("search needs seconds, and no client")
	case r.isTimed() && (r.Window.Possible <= 0 || r.Client != ""):
		return errors.New("window needs possible, and no client")
	case r.KeepUp && !r.hasBaseline():
		return errors.New("keepUp needs a server, and no client, search or window")
	case r.LoopSpeed.Least > 0 && !r.hasBaseline():
		return errors.New("loopSpeed needs a server, and no client, search or window")
	case r.Median && r.Client != "":
		return errors.New("only one of median and client can be set")
	case r.Cookie != "" && r.Client != "":
		return errors.New("only one of cookie and client can be set")
	case r.Client != "" && (r.HAProxy == "" || r.Client != chromium && r.Client != curlCFFI):
		return errors.New("client must be chromium or curl_cffi, and needs haproxy")
	case r.Pages < 1 || r.Hosts < 1:
		return errors.New("pages and hosts must be at least 1")
	case r.Hosts > 1 && r.Client != "":
		return errors.New("a row with a client can have only one host")
	case r.Bounds.Seconds <= 0 || r.Bounds.Seconds > longestCrawl.Seconds():
		return fmt.Errorf("bounds.seconds must be above 0 and at most %g", longestCrawl.Seconds())
	}

	if r.Mocks != nil {
		if err := r.Mocks.validate(); err != nil {
			return err
		}
	}
	_, err := r.paths()
	return err
}

func (r row) isTimed() bool { return r.Window.For > 0 }

// setsOwnCrawler reports whether the row has a field that only the benchmark's own crawler reads. A
// framework's crawl would silently ignore such a field.
func (r row) setsOwnCrawler() bool {
	shapesRequests := r.Client != "" || r.Cookie != "" || r.Hosts > 1 || r.Search.Pages > 0
	followsClock := r.isTimed() || r.Outage.For > 0 || r.Every > 0
	return shapesRequests || followsClock
}

// pushesBack reports whether the row gives its server any rule.
func (r row) pushesBack() bool {
	return r.Nginx == nil || *r.Nginx != (nginxLines{}) || len(r.backends()) > 0
}

func (r row) allPages() int { return r.Pages + r.Search.Pages }

func (r row) searchPaths() (paths []string) {
	for i := range r.Search.Pages {
		paths = append(paths, fmt.Sprint("/search?q=", i+1))
	}
	return paths
}

// paths returns the path of each page.
func (r row) paths() ([]string, error) {
	t, err := template.New("path").Parse(r.Path)
	if err != nil {
		return nil, err
	}

	paths := make([]string, r.Pages)
	for i := range paths {
		var path strings.Builder
		if err := t.Execute(&path, i+1); err != nil {
			return nil, err
		}
		paths[i] = path.String()
	}
	return paths, nil
}
