package operator

import (
	"encoding/base64"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
)

// sentinels holds fake secrets, keyed by the place where they are planted. It is safe for
// concurrent use.
type sentinels struct {
	mu    sync.Mutex
	words map[string]string
	// seen holds the places whose secret has reached its intended recipient.
	seen map[string]bool
}

func newSentinels() *sentinels {
	return &sentinels{words: map[string]string{}, seen: map[string]bool{}}
}

// at returns the sentinel for a place. Its letters occur in no ID or hash, and the first eight
// distinguish it from all other sentinels.
func (s *sentinels) at(place string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.words[place] == "" {
		b := []byte("zq")
		for range 22 {
			b = append(b, "ghjkmnpqrstvwxyz"[rand.IntN(16)])
		}
		s.words[place] = string(b)
	}
	return s.words[place]
}

// register records a secret that was generated elsewhere as the sentinel for a place.
func (s *sentinels) register(place, word string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.words[place] = word
	return word
}

// arrived records the sentinels in a text that their intended recipient has received.
func (s *sentinels) arrived(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for place, word := range s.words {
		if strings.Contains(text, word) {
			s.seen[place] = true
		}
	}
}

// in returns the places whose sentinel occurs in a text. It looks for the first eight letters, and
// for the whole sentinel in base64 at any offset within a longer encoded text.
func (s *sentinels) in(text string) (places []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for place, word := range s.words {
		shown := strings.Contains(text, word[:min(8, len(word))])
		for shift := range 3 {
			// The base64 digits at either end depend on the surrounding bytes, so they are dropped.
			form := base64.RawStdEncoding.EncodeToString([]byte(strings.Repeat("x", shift) + word))
			form = form[4*min(shift, 1) : len(form)-3]
			shown = shown || strings.Contains(text, form) || strings.Contains(text, strings.NewReplacer("+", "-", "/", "_").Replace(form))
		}
		if shown {
			places = append(places, place)
		}
	}
	return places
}

// absent fails the test if a text contains any sentinel other than those of the allowed places.
func (s *sentinels) absent(t *testing.T, where, text string, allowed ...string) {
	t.Helper()
	for _, place := range s.in(text) {
		if !slices.Contains(allowed, place) {
			t.Errorf("%s shows what was planted as %s: %s", where, place, s.around(text, place))
		}
	}
}

// around returns the part of a text that surrounds a place's sentinel.
func (s *sentinels) around(text, place string) string {
	i := max(0, strings.Index(text, s.words[place][:8]))
	return text[max(0, i-300):min(len(text), i+200)]
}

func TestSentinelsAreFound(t *testing.T) {
	t.Parallel()
	s := newSentinels()
	word := s.at("here")
	other := s.at("there")
	for _, text := range []string{
		word, "a" + word + "b", word[:9] + "…", base64.StdEncoding.EncodeToString([]byte("user:" + word)), base64.StdEncoding.EncodeToString([]byte("user1:" + word + "!")),
		base64.URLEncoding.EncodeToString([]byte("u:" + word + "??")), base64.StdEncoding.EncodeToString([]byte(word)),
	} {
		if got := s.in(text); len(got) != 1 || got[0] != "here" {
			t.Errorf("in %q there is %v", text, got)
		}
	}

	if got := s.in("nothing " + base64.StdEncoding.EncodeToString([]byte("user:password")) + word[9:]); len(got) > 0 {
		t.Errorf("there is %v where nothing is", got)
	}

	if s.arrived("x" + other); !s.seen["there"] || s.seen["here"] {
		t.Errorf("arrived: %v", s.seen)
	}
}
