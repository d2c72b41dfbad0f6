package forwardproxy

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
)

// The upload and the response run on different goroutines, so this test is meant for the race
// detector. Small chunks keep the upload busy between two system calls, which would otherwise order
// the goroutines.
func TestEarlyAnswerArrivesWhileTheUploadFlows(t *testing.T) {
	chunks := strings.Repeat("1\r\nx\r\n", 5000)
	var peers sync.WaitGroup
	defer peers.Wait()

	for range 20 {
		client, origin := exchangeWith(t, Config{}, "POST", "Transfer-Encoding: chunked\r\n\r\n")
		peers.Go(func() {
			for err := error(nil); err == nil; {
				_, err = io.WriteString(client, chunks)
			}
		})
		origin.expect("1\r\nx\r\n")
		peers.Go(func() { _, _ = io.Copy(io.Discard, origin) }) // ends when the proxy closes the connection

		origin.send("HTTP/1.1 413 Content Too Large\r\nContent-Length: 2\r\n\r\nno")
		resp, body := client.answer("POST")
		must(t, client.Close())
		if resp.StatusCode != http.StatusRequestEntityTooLarge || body != "no" || !resp.Close {
			t.Fatalf("got %s %q close=%t", resp.Status, body, resp.Close)
		}
	}
}
