package main

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// bench measures the two servers. Each of its steps is called once in each run, and the argument
// first says which server goes first.
type bench struct {
	harness.Figures
	api, ref *server
	// rate is half of the operations a second that the slower server can handle.
	rate float64
}

// both runs one order on each server, one after the other.
func (b *bench) both(first int, api, ref order) (ofAPI, ofRef window, err error) {
	if first == 0 {
		if ofAPI, err = b.api.each(api); err == nil {
			ofRef, err = b.ref.each(ref)
		}
		return ofAPI, ofRef, err
	}
	if ofRef, err = b.ref.each(ref); err == nil {
		ofAPI, err = b.api.each(api)
	}
	return ofAPI, ofRef, err
}

// warm opens all connections, exhausts the small pool, and checks that the responses of both
// servers have about the same size.
func (b *bench) warm() error {
	if _, err := b.api.each(order{Op: opHold, Conns: clients, Count: smallPool}); err != nil {
		return err
	}
	if _, err := b.api.each(order{Op: opRefused, Conns: manyClients, Count: 2 * manyClients}); err != nil {
		return err
	}

	api, ref, err := b.both(0, order{Op: opPair, Conns: clients, For: time.Second}, order{Op: opTwice, Conns: clients, For: time.Second})
	if err == nil && math.Abs(float64(api.Bytes-ref.Bytes)) > 0.02*float64(ref.Bytes) {
		err = fmt.Errorf("answers of %d bytes are compared with %d of the reference", api.Bytes, ref.Bytes)
	}
	return err
}

func (b *bench) idle(int) error {
	if err := b.api.measureIdle(); err != nil {
		return err
	}
	return b.ref.measureIdle()
}

// cpu lets the servers take many short turns and compares the sums. The speed of a shared machine
// changes within a second, so one long turn for each server would measure them at different speeds.
func (b *bench) cpu(first int) error {
	var api, ref window
	for turn := range int(harness.Longer(cpuRun) / cpuTurn) {
		o := order{Conns: clients, For: cpuTurn}
		if turn%turnsPerList == 0 {
			o.Lists = 1.5 / cpuTurn.Seconds() // Exactly one list falls into this turn.
		}
		for side := range 2 {
			s, sum := b.api, &api
			o.Op = opPair
			if (first+turn+side)%2 == 1 {
				s, sum = b.ref, &ref
				o.Op = opTwice
			}
			w, err := s.measure(o)
			if err != nil {
				return err
			}
			sum.add(w)
		}
	}

	if err := errors.Join(api.divide(opPair), ref.divide(opTwice)); err != nil {
		return err
	}
	b.Add("lease_cpu_ratio", api.cpu/ref.cpu)
	b.Add("lease_cpu_micros", api.cpu)
	b.Add("reference_cpu_micros", ref.cpu)
	b.rate = min(float64(api.Ops)/api.Took.Seconds(), float64(ref.Ops)/ref.Took.Seconds()) / 2
	return nil
}

// p99 lets the servers take short turns, so that a stall of the machine affects both.
func (b *bench) p99(first int) error {
	var ofAPI, ofRef []time.Duration
	for turn := range turns {
		o := order{Conns: 64, For: harness.Longer(250 * time.Millisecond), Rate: b.rate, Seed: uint64(turn)}
		pair, twice := o, o
		pair.Op, twice.Op = opPair, opTwice
		api, ref, err := b.both((first+turn)%2, pair, twice)
		if err != nil {
			return err
		}
		ofAPI, ofRef = append(ofAPI, api.Latencies...), append(ofRef, ref.Latencies...)
	}

	api, ref := harness.P99(ofAPI), harness.P99(ofRef)
	b.Add("lease_p99_ratio", float64(api)/float64(ref))
	b.Add("lease_p99_micros", float64(api.Microseconds()))
	b.Add("reference_p99_micros", float64(ref.Microseconds()))
	b.Add("lease_rate", b.rate)
	return nil
}

func (b *bench) lists(int) error {
	var before, after reading
	if err := b.ref.Tell(command{}, &before); err != nil {
		return err
	}
	if err := b.ref.Tell(command{Marshal: marshalTimes}, &after); err != nil {
		return err
	}
	encoding := float64((after.CPU - before.CPU).Microseconds()) / marshalTimes

	w, err := b.api.each(order{Op: opList, Conns: 1, For: harness.Longer(time.Second)})
	if err != nil {
		return err
	}

	b.Add("list_cpu_ratio", w.cpu/encoding)
	b.Add("list_proxy_micros", w.cpu/pageSize)
	b.Add("list_heap_kib", w.alloc/1024)
	return nil
}

// refusals compares a rejected acquire with a granted one, in short turns. Both are sent by
// manyClients connections, which stand for all clients that may poll a pool.
func (b *bench) refusals(first int) error {
	var granted, refused float64
	for turn := range 2 * refusalTurns {
		o := order{Op: opRefused, Conns: manyClients, Count: refusalCalls}
		sum := &refused
		if (first+turn)%2 == 0 {
			o.Op, sum = opAcquire, &granted
		}

		w, err := b.api.each(o)
		if err != nil {
			return err
		}
		*sum += w.cpu / refusalTurns

		if o.Op == opAcquire {
			if _, err := b.api.do(order{Op: opRelease, Conns: clients}); err != nil {
				return err
			}
		}
	}

	b.Add("refusal_cpu_ratio", refused/granted)
	b.Add("refused_cpu_micros", refused)
	b.Add("granted_cpu_micros", granted)
	return nil
}
