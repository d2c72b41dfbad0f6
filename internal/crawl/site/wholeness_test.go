package site

import "testing"

func TestWholeness_TellsACutStreamFromAWholeOne(t *testing.T) {
	for _, c := range codings {
		for _, size := range []int{2 << 10, 200 << 10} {
			response, sent := head(200, "Content-Encoding: "+c.header), c.encode(page(size))
			whole, half := WholenessOf(response, sent), WholenessOf(response, sent[:len(sent)/2])
			if whole != Whole || half != Cut {
				t.Errorf("%s, %d bytes: got %d for the stream and %d for its half", c.name, size, whole, half)
			}
		}
	}
}
