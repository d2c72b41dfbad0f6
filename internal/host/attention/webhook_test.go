package attention

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"
)

func TestBody_HasTheFieldThatTheServiceReads(t *testing.T) {
	for target, field := range map[string]string{
		"https://discord.com/api/webhooks/1/token":                        "content",
		"https://ptb.discordapp.com/api/v10/webhooks/1/token?thread_id=2": "content",
		"https://discord.com/api/webhooks/1/token/slack":                  "text",
		"https://chat.example/api/webhooks/1/token":                       "text",
	} {
		u, _ := url.Parse(target)
		body := bodyFor(u, "@everyone "+strings.Repeat("é", 3000))
		if len(body) != 1 || !strings.HasPrefix(body[field], "(at)everyone é") || !utf8.ValidString(body[field]) {
			t.Errorf("%s gets %.30q, want only the field %s", target, body, field)
		}
		if n := utf8.RuneCountInString(body["content"]); n > 2000 {
			t.Errorf("%s gets %d characters", target, n)
		}
	}
}

// chat is a receiver without sockets, for virtual time. It returns the status for a message.
type chat func(text string) int

func (c chat) RoundTrip(r *http.Request) (*http.Response, error) {
	var message struct{ Text string }
	if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: c(message.Text), Body: http.NoBody}, nil
}

func TestWebhook_TellsAReceiverThatReturnsOnceThatMessagesWereLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := NewWebhook("https://chat.example/secret")
		returns := time.Now().Add(time.Hour)
		var accepted []string
		w.client.Transport = chat(func(text string) int {
			if time.Now().Before(returns) {
				return http.StatusBadGateway
			}
			accepted = append(accepted, text)
			return http.StatusOK
		})

		var last error
		go w.Run(t.Context(), "host", func(err error) { last = err })
		w.Post("an alert")
		<-time.After(24 * time.Hour)
		synctest.Wait()
		if want := []string{lostNotice + " (epx on host)"}; last != nil || !slices.Equal(accepted, want) {
			t.Errorf("the receiver has %q and the last report is %v, want %q and no error", accepted, last, want)
		}
	})
}
