package report

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestProblems_GiveTheWebhookNoTextOfAPage(t *testing.T) {
	sites := TroubledSites{diagnosis.Describe(&client.ActivityRow{Key: "shop.example", Findings: []client.SiteFinding{
		{
			Target: "shop.example", Conclusion: string(gatewayapi.UnknownPage),
			Sign: "200", Title: "Orders of Alice", RuleText: "Hello Alice",
		},
		{
			Target: "shop.example", Conclusion: string(gatewayapi.UnknownPage),
			Sign: "302", Redirect: true, RuleText: "/users/Alice",
		},
	}}, strings.Clone)}
	posted := make(chan string, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		posted <- string(body)
	}))
	t.Cleanup(receiver.Close)
	webhook, err := attention.NewWebhook(receiver.URL)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { webhook.Run(t.Context(), "host", func(error) {}) })
	t.Cleanup(running.Wait)

	if err := webhook.Post(attention.Change{Item: sites.Problems()[0]}.String()); err != nil {
		t.Fatal(err)
	}
	if message := <-posted; strings.Contains(message, "Alice") ||
		!strings.Contains(message, "shop.example probably sends a block") {
		t.Errorf("the receiver got %s", message)
	}
	if sentence := sites[0].Sentence(); !strings.Contains(sentence, "Orders of Alice") {
		t.Errorf("epx status has lost the title: %s", sentence)
	}
}
