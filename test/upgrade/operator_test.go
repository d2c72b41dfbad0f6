package upgrade

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// installationID returns the ID in the last "starting" line of a log.
func installationID(t *testing.T, log string) (id string) {
	t.Helper()
	for text := range strings.Lines(log) {
		var line struct{ Msg, Installation string }
		if json.Unmarshal([]byte(text), &line) == nil && line.Msg == "starting" {
			id = line.Installation
		}
	}
	if id == "" {
		t.Fatalf("the log names no installation ID:\n%s", log)
	}
	return id
}

// metrics is the metrics endpoint of the new operator.
type metrics struct{ url, token string }

// scrape returns the value of each series, without the prefix of the operator's metrics.
func (m metrics) scrape() (map[string]float64, error) {
	req, err := http.NewRequest(http.MethodGet, m.url, nil)
	if err != nil {
		return nil, err
	}

	req.Header.Set("Authorization", "Bearer "+m.token)
	selfSigned := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	res, err := (&http.Client{Transport: selfSigned, Timeout: 30 * time.Second}).Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()

	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %w", m.url, res.Status, err)
	}

	values := map[string]float64{}
	for _, match := range regexp.MustCompile(`(?m)^proxy_operator_(.+) (\S+)$`).FindAllStringSubmatch(string(text), -1) {
		if values[match[1]], err = strconv.ParseFloat(match[2], 64); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// harmful matches the series that count a created or deleted instance, the intent to delete one, or
// a failure to list them.
var harmful = regexp.MustCompile(`^(provider_requests_total\{op="(create|delete)"|replacements_total|gc_orphans|gc_failures_total|observation_failures_total)`)

// leavesInstancesAlone waits for a drift poll of each provider and an orphan sweep. It checks that
// they have recognized the given number of instances and changed none. The gauge of orphans
// includes instances that are too young to be deleted.
func (m metrics) leavesInstancesAlone(t *testing.T, instances map[string]int) {
	t.Helper()
	begun := float64(time.Now().Unix())
	eventually.Within(time.Minute).Succeeds(t, "a drift poll and an orphan sweep", func() error {
		values, err := m.scrape()
		if err != nil {
			return err
		}

		times := []string{"gc_last_sweep_timestamp_seconds"}
		for provider := range instances {
			times = append(times, fmt.Sprintf("observation_timestamp_seconds{provider=%q}", provider))
		}
		for _, series := range times {
			if values[series] <= begun {
				return fmt.Errorf("%s is %v", series, values[series])
			}
		}
		return nil
	})

	// A scrape reads the metrics one after another, so the scrape that saw the end of the sweep may
	// lack the sweep's results.
	values, err := m.scrape()
	must(t, err)
	for provider, want := range instances {
		if got := values[fmt.Sprintf("observed_instances{provider=%q}", provider)]; got != float64(want) {
			t.Errorf("the operator recognizes %v instances of the provider %s, want %d", got, provider, want)
		}
		if _, swept := values[fmt.Sprintf("gc_orphans{provider=%q}", provider)]; !swept {
			t.Errorf("the sweep left out the provider %s", provider)
		}
	}

	for series, value := range values {
		if harmful.MatchString(series) && value != 0 {
			t.Errorf("%s is %v", series, value)
		}
	}
}
