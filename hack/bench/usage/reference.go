package main

import (
	"bufio"
	"bytes"
	"compress/flate"
	"encoding/binary"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"time"
)

const (
	referenceDays     = 35
	referenceCounters = 32
)

// reference is a minimal usage report that measures the speed of the machine. It uses no code of
// the product, and the bound of usage_epx_ratio is valid only while its work stays the same.
type reference struct {
	sites []string
	// block holds one day's counters for each site, as varints compressed with DEFLATE.
	block []byte
}

func newReference(sites []string) (*reference, error) {
	random := rand.New(rand.NewPCG(3, 4))
	var counters []byte
	for i := range len(sites) * referenceCounters {
		counters = binary.AppendUvarint(counters, random.Uint64N(2<<(i%referenceCounters)))
	}

	var block bytes.Buffer
	w, err := flate.NewWriter(&block, flate.HuffmanOnly)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(counters)
	err = errors.Join(err, w.Close())
	return &reference{sites: sites, block: block.Bytes()}, err
}

// measure returns how long it takes to decompress the counters of all days and encode them as JSON.
// It uses one goroutine, so that a further idle core can only lower the ratio.
func (r *reference) measure() (time.Duration, error) {
	began := time.Now()
	for range referenceDays {
		if err := r.reportDay(); err != nil {
			return 0, err
		}
	}
	return time.Since(began), nil
}

func (r *reference) reportDay() (err error) {
	in := bufio.NewReader(flate.NewReader(bytes.NewReader(r.block)))
	report := map[string][]uint64{}
	for _, site := range r.sites {
		counters := make([]uint64, referenceCounters)
		for i := range counters {
			if counters[i], err = binary.ReadUvarint(in); err != nil {
				return err
			}
		}
		report[site] = counters
	}

	_, err = json.Marshal(report)
	return err
}
