//go:build linux

package local_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/instancelock"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// helperEnv is the environment variable that makes the test binary act as a second operator
// process, which reads a job from standard input and runs it.
const helperEnv = "EPX_LOCAL_TEST_HELPER"

// job describes the work of a helper process. The process reports each step as one line of JSON.
type job struct {
	// Do is create, delete, cycle (create and delete in an endless loop), check, or hold (lock the
	// file Path as a proxy process would).
	Do     string
	Path   string
	Config string
	Now    time.Time
	Reqs   []provider.CreateRequest
	Refs   []provider.Ref
	// As, if not 0, is the user ID that the helper process switches to after it has created its
	// provider.
	As int
	// DieAt names the step at which the helper process kills itself. "done" means after the call
	// has finished.
	DieAt string
}

// answer is the result of one provider call in a helper process.
type answer struct{ Class, Text string }

func help() int {
	var j job
	in := json.NewDecoder(os.Stdin)
	if err := in.Decode(&j); err != nil {
		fmt.Println(err)
		return 1
	}

	out := json.NewEncoder(os.Stdout)
	if j.Do == "hold" {
		f, err := os.OpenFile(j.Path, os.O_RDWR, 0)
		if err == nil {
			err = instancelock.Hold(f, j.Path)
		}
		_ = out.Encode(answerOf(err))
		_, _ = io.Copy(io.Discard, os.Stdin)
		runtime.KeepAlive(f)
		return 0
	}

	p, err := open(j.Config, "hosts", owner, provider.Window{
		Clock: clocktesting.NewFakePassiveClock(j.Now), CallTimeout: 30 * time.Second, Skew: 5 * time.Second,
	})
	if err != nil {
		_ = out.Encode(answerOf(err))
		return 1
	}

	if j.As != 0 {
		if err := errors.Join(syscall.Setgroups(nil), syscall.Setgid(j.As), syscall.Setuid(j.As)); err != nil {
			_ = out.Encode(answerOf(err))
			return 1
		}
	}

	p.OnStep(func(step string) { dieAt(j.DieAt, step) })
	_ = out.Encode(answer{Class: "ready"})
	var begin struct{}
	if err := in.Decode(&begin); err != nil {
		return 0
	}

	if j.Do == "check" {
		s := p.Check(context.Background())[0]
		_ = out.Encode(answer{s.Reason, s.Message})
	}

	for again := true; again; again = j.Do == "cycle" {
		for i, ref := range j.Refs {
			if j.Do != "delete" {
				_ = out.Encode(answerOf(p.Create(context.Background(), j.Reqs[i], ref)))
			}
			if j.Do != "create" {
				_ = out.Encode(answerOf(p.Delete(context.Background(), ref)))
			}
		}
	}

	dieAt(j.DieAt, "done")
	_, _ = io.Copy(io.Discard, os.Stdin)
	return 0
}

func dieAt(step, now string) {
	if step == now {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}
}

func answerOf(err error) answer {
	if err == nil {
		return answer{Class: "ok"}
	}
	return answer{provider.ClassName(err), err.Error()}
}

// helper is a running helper process.
type helper struct {
	w   *world
	cmd *exec.Cmd
	in  io.WriteCloser
	out *json.Decoder
}

// start launches a helper process for j and waits until it is ready. The job does not run until
// begin is called.
func (w *world) start(j job) *helper {
	w.t.Helper()
	j.Config, j.Now = w.config(), w.clock.Now()
	self, err := os.Executable()
	must(w.t, err)
	h := &helper{w: w, cmd: exec.Command(self)}
	h.cmd.Env = append(os.Environ(), helperEnv+"=1")

	h.in, err = h.cmd.StdinPipe()
	must(w.t, err)
	out, err := h.cmd.StdoutPipe()
	must(w.t, err)
	h.out = json.NewDecoder(out)
	must(w.t, h.cmd.Start())
	w.t.Cleanup(h.kill)
	must(w.t, json.NewEncoder(h.in).Encode(j))
	if a, err := h.next(); err != nil || (a.Class != "ready" && a.Class != "ok") {
		w.t.Fatalf("helper: %+v, %v", a, err)
	}
	return h
}

// begin tells the helper process to run its job.
func (h *helper) begin() *helper {
	h.w.t.Helper()
	_, err := io.WriteString(h.in, "{}\n")
	must(h.w.t, err)
	return h
}

// next returns the next result from the helper process, or an error if the process has died.
func (h *helper) next() (a answer, err error) {
	stuck := time.AfterFunc(patience, func() { _ = h.cmd.Process.Kill() })
	defer stuck.Stop()
	err = h.out.Decode(&a)
	return a, err
}

// ended waits until the helper process exits by itself.
func (h *helper) ended() {
	for {
		if _, err := h.next(); err != nil {
			break
		}
	}
	_ = h.cmd.Wait()
}

func (h *helper) kill() {
	if h.cmd.ProcessState == nil {
		_ = h.cmd.Process.Kill()
		_ = h.cmd.Wait()
	}
}
