package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/epxup"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// gateway is a second replica, in addition to the gateway of epx up.
type gateway struct {
	*harness.Program
	// address is for clients, and status for the metrics.
	address, status string
}

func (s *system) startSecondGateway(ctx context.Context) error {
	var state struct{ GatewayToken string }
	text, err := os.ReadFile(filepath.Join(string(s.Dir), "epx.json"))
	if err := errors.Join(err, json.Unmarshal(text, &state)); err != nil {
		return err
	}

	address, err := s.Sandbox.Address()
	if err != nil {
		return err
	}
	status, err := s.Sandbox.Address()
	if err != nil {
		return err
	}

	program, err := s.Sandbox.Launch(ctx, s.Sandbox.File("egress-gateway"), []string{"GATEWAY_TOKEN=" + state.GatewayToken}, "--api", s.Up.API,
		"--listen", address, "--metrics-listen", status, "--allow-destinations", "127.0.0.0/8", "--site-ca-file", s.Sandbox.File(epxup.SiteCertificates))
	if err != nil {
		return err
	}
	s.second = &gateway{program, address, status}

	return program.Await(ctx, time.Minute, func() error {
		conn, err := harness.Dial(ctx, status)
		if err != nil {
			return err
		}
		return errors.Join(conn.Call(harness.Request(http.MethodGet, "/readyz", ""), http.StatusOK), conn.Close())
	})
}

// operator finds the operator among the children of epx up.
func (s *system) operator() (harness.Process, error) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", s.Up.PID))
	for _, list := range lists {
		children, _ := os.ReadFile(list) // A thread may have exited.
		for child := range strings.FieldsSeq(string(children)) {
			if path, _ := os.Readlink("/proc/" + child + "/exe"); filepath.Base(path) == "operator" {
				pid, err := strconv.Atoi(child)
				return harness.Process(pid), err
			}
		}
	}
	return 0, errors.New("epx up has no operator")
}

// stopOperator ends the operator, and suspends epx up for d so that it starts no new one before then.
func (s *system) stopOperator(ctx context.Context, d time.Duration) error {
	operator, err := s.operator()
	if err != nil {
		return err
	}

	if err := syscall.Kill(s.Up.PID, syscall.SIGSTOP); err != nil {
		return err
	}
	err = syscall.Kill(int(operator), syscall.SIGTERM)
	harness.Wait(ctx, d)
	if _, absent := s.operator(); absent == nil {
		err = errors.Join(err, errors.New("the operator is still running"))
	}

	return errors.Join(err, syscall.Kill(s.Up.PID, syscall.SIGCONT))
}
