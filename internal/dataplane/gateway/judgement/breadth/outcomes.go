package breadth

import (
	"hash/fnv"
	"slices"
)

const (
	// maxGivenUp bounds the hosts that one crawl counts as given up.
	maxGivenUp = 1 << 17
	// maxExamples bounds the given-up hosts whose names are kept. One would not do, because it may
	// still serve a page.
	maxExamples = 64
)

// outcomes remembers which hosts of a crawl have served a page, and which the gateway has given up
// on. It outlasts the records of the hosts, because a long crawl returns to hosts whose records have
// been evicted. It takes at most a few MiB. In a crawl of millions of hosts, it counts too few hosts
// as given up, but never one that has served.
type outcomes struct {
	// served is a sparse Bloom filter of the hosts that have served a page. Both bits of a host are
	// in one word.
	served map[uint16]uint64
	// givenUp has the digests of the hosts that were given up, and that have served no page.
	givenUp map[digest]struct{}
	// examples has the latest of those hosts, the oldest first.
	examples []example
}

type example struct{ namespace, host string }

// digest is a hash of a host's name. It has no seed, so that a simulated crawl can be repeated.
type digest uint64

func digestOf(host string) digest {
	h := fnv.New64a()
	_, _ = h.Write([]byte(host))
	return digest(h.Sum64())
}

// inFilter returns the position of the host in outcomes.served.
func (d digest) inFilter() (word uint16, bits uint64) {
	return uint16(d & 0xffff), 1<<(d>>16&63) | 1<<(d>>32&63)
}

func (o *outcomes) noteServed(host string) {
	if o.served == nil {
		o.served = map[uint16]uint64{}
	}
	d := digestOf(host)
	word, bits := d.inFilter()
	o.served[word] |= bits

	delete(o.givenUp, d)
	o.examples = slices.DeleteFunc(o.examples, func(e example) bool { return e.host == host })
}

func (o *outcomes) noteGivenUp(namespace, host string) {
	d := digestOf(host)
	word, bits := d.inFilter()
	mayHaveServed := o.served[word]&bits == bits
	if _, isCounted := o.givenUp[d]; isCounted || mayHaveServed {
		return
	}

	if o.givenUp == nil {
		o.givenUp = map[digest]struct{}{}
	}
	if len(o.givenUp) < maxGivenUp {
		o.givenUp[d] = struct{}{}
	}

	if len(o.examples) == maxExamples {
		o.examples = slices.Delete(o.examples, 0, 1)
	}
	o.examples = append(o.examples, example{namespace, host})
}
