package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	badClients = 500
	// These are the timeouts of the server that has bad clients. They are so short that it cuts off
	// each kind of client several times during the measurement.
	headerLimit, readLimit, writeLimit, idleLimit = 1500 * time.Millisecond, 2 * time.Second, 1500 * time.Millisecond, 3 * time.Second
	// unreadBytes is less than the size of a list, and more than the kernel buffers of one.
	unreadBytes = 100_000
	// The figures are medians over disturbedTurns turns. quietTurns turns run before the bad
	// clients connect.
	disturbedTurns = 15
	quietTurns     = 3
	// turnLength is one cycle of a client that does not read, so that a stall which those clients
	// cause shows in every turn.
	turnLength = unreadTime
	// goodClientRate is the good clients' acquires a second on each API. It is far below capacity,
	// because the figure is about waiting behind bad clients and not about throughput.
	goodClientRate = 200
)

// measureBad records the figures of good clients while bad clients are connected.
//
// One process serves two equal APIs, each with its own fleet, ledger and listener. Both get the
// same requests at the same time, and only one has bad clients. A p99 on shared cores mostly shows
// when the process was scheduled, which this way affects both sides alike. So the ratio of the p99s
// shows waiting for a lock or a slot that a bad client holds. It cannot show the CPU time that bad
// clients take, which therefore has its own figure.
func measureBad(ctx context.Context, f harness.Figures) error {
	bad, err := start(ctx, "bad")
	if err != nil {
		return err
	}
	pair, err := startPair(ctx)
	if err != nil {
		return err
	}

	var quietCPU time.Duration
	for seed := range uint64(quietTurns) {
		turn, err := pair.turn(seed)
		if err != nil {
			return err
		}
		quietCPU += turn.cpu / quietTurns
	}

	var t badClientsReport
	if err := bad.Tell(badClientsOrder{Addr: pair.disturbed.addr, Conns: badClients}, &t); err != nil {
		return err
	}

	for seed := range harness.Longer(disturbedTurns) {
		turn, err := pair.turn(uint64(seed))
		if err != nil {
			return err
		}
		f.Add("bad_clients_p99_ratio", float64(turn.disturbedP99)/float64(turn.controlP99))
		f.Add("bad_clients_p99_micros", float64(turn.disturbedP99.Microseconds()))
		f.Add("no_bad_clients_p99_micros", float64(turn.controlP99.Microseconds()))
		f.Add("bad_clients_cpu_ratio", float64(turn.cpu)/float64(quietCPU))
	}

	if err := bad.Tell(badClientsOrder{}, &t); err != nil {
		return err
	}
	return errors.Join(checkBadClients(t), bad.End(), pair.end())
}

// checkBadClients fails unless the bad clients were connected and the server has cut off some of
// each kind.
func checkBadClients(t badClientsReport) error {
	if t.Held < badClients/2 {
		return fmt.Errorf("only %d of %d bad clients were connected", t.Held, badClients)
	}

	var cut []string
	for _, k := range badKinds {
		cut = append(cut, fmt.Sprintf("%s %d", k.name, t.Cut[k.name]))
		if t.Cut[k.name] == 0 {
			return fmt.Errorf("%s: the server cut off none", k.name)
		}
	}

	fmt.Fprintf(os.Stderr, "# bad_clients: %d of them in %d turns of %s each, cut off by the server: %s\n",
		badClients, harness.Longer(disturbedTurns), turnLength, strings.Join(cut, ", "))
	return nil
}
