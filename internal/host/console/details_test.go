package console

import "testing"

func TestDetails_AnOpenPageKeepsItsFeeds(t *testing.T) {
	t.Parallel()
	var d details[int, int]
	create := func(key int) *int { return &key }
	open := d.get(-1, create)
	for key := range 2 * maxDetails {
		d.get(key, create)
		if d.get(-1, create) != open {
			t.Fatalf("the feeds are lost after %d other pages", key+1)
		}
	}
}
