package boxes

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"sync"
	"time"

	"k8s.io/utils/clock"
)

// cloud is the imaginary cloud in memory. It is the provider's transport, so the test needs no socket.
type cloud struct {
	clock clock.PassiveClock

	mu     sync.Mutex
	boxes  []*box
	serial int
	// refuse is the status for every request, and full rejects only creations.
	refuse, retryAfter int
	full               bool
	// These apply to the next creation.
	loseResponse bool
	showAfter    time.Duration
}

// change runs do with the lock held.
func (c *cloud) change(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

func (c *cloud) add(b box) {
	c.serial++
	b.Serial, b.IP, b.UserData = strconv.Itoa(1000+c.serial), "192.0.2."+strconv.Itoa(c.serial), ""
	b.Status, b.Created = "up", c.clock.Now().Add(c.showAfter)
	c.boxes, c.showAfter = append(c.boxes, &b), 0
}

func (c *cloud) named(name string) int {
	return slices.IndexFunc(c.boxes, func(b *box) bool { return b.Name == name })
}

func (c *cloud) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	status, body := c.handle(r)
	if r.Method == http.MethodPost && c.loseResponse {
		c.loseResponse = false
		return nil, http.ErrServerClosed
	}
	w := httptest.NewRecorder()
	w.Header().Set("Retry-After", strconv.Itoa(c.retryAfter))
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(body)
	return w.Result(), nil
}

func (c *cloud) handle(r *http.Request) (status int, body any) {
	switch {
	case c.refuse != 0:
		return c.refuse, nil
	case r.URL.Path == "/account":
		return http.StatusOK, "crawlers"
	case r.Method == http.MethodPut:
		return http.StatusOK, nil
	case r.Method == http.MethodPost:
		var b box
		json.NewDecoder(r.Body).Decode(&b)
		if c.full {
			return http.StatusForbidden, apiError{Code: "box_limit"}
		}
		if c.named(b.Name) >= 0 {
			return http.StatusConflict, apiError{Code: "name_taken"}
		}
		c.add(b)
		return http.StatusCreated, nil
	case r.Method == http.MethodDelete:
		i := slices.IndexFunc(c.boxes, func(b *box) bool { return b.Serial == path.Base(r.URL.Path) })
		if i < 0 {
			return http.StatusNotFound, apiError{Code: "no_box"}
		}
		c.boxes = slices.Delete(c.boxes, i, i+1)
		return http.StatusAccepted, nil
	}
	p, name := page{Boxes: []box{}}, r.FormValue("name")
	for _, b := range c.boxes {
		if (name == "" || name == b.Name) && b.Serial > r.FormValue("after") && !b.Created.After(c.clock.Now()) {
			if p.Boxes = append(p.Boxes, *b); len(p.Boxes) == 2 {
				p.Next = b.Serial
				break
			}
		}
	}
	return http.StatusOK, p
}
