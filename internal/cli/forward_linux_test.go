package cli

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

const nobody = 65534

// curlAs returns what a user gets for a page through a proxy.
func curlAs(t *testing.T, uid uint32, proxy string) string {
	curl := exec.CommandContext(t.Context(), "curl", "-q", "-sS", "--proxy", proxy, "http://shop.test/")
	curl.Dir, curl.Env = "/", []string{}
	curl.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
	out, err := curl.CombinedOutput()
	if err != nil {
		t.Errorf("curl as the user %d: %v: %s", uid, err, out)
	}
	return string(out)
}

// startPrinting starts epx until the test ends, and returns a function that reads its next line.
func (r *runRig) startPrinting(t *testing.T, args ...string) (nextLine func() string) {
	cmd := r.epx(t.Context(), args...)
	cmd.Stderr = t.Output()
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		io.Copy(io.Discard, out)
		cmd.Wait()
	})

	lines := bufio.NewScanner(out)
	return func() string {
		if !lines.Scan() {
			t.Fatalf("epx %s has printed too little", args)
		}
		return lines.Text()
	}
}

func TestPortWithoutPassword_ServesNoOtherUser(t *testing.T) {
	if _, err := exec.LookPath("setpriv"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and setpriv, to run a client as another user")
	}
	t.Parallel()
	r := newVendorRig(t)
	r.serve(t)

	wantPrivate := func(t *testing.T, port string) {
		if got := curlAs(t, nobody, port); !strings.Contains(got, "epx forward --listen") {
			t.Errorf("another user got %q", got)
		}
		if got := curlAs(t, 0, port); got != "the page" {
			t.Errorf("the owner got %q", got)
		}
	}

	// The command's client is a grandchild of another user. One process of that user stays.
	const script = `echo "$http_proxy"; curl -q -sS http://shop.test/; echo; read -r _`
	run := func(flags ...string) func(*testing.T) {
		return func(t *testing.T) {
			nextLine := r.startPrinting(t, append(flags, "--forward", "--", "setpriv", "--reuid=65534", "sh", "-c", script)...)
			port := nextLine()
			if got := nextLine(); got != "the page" {
				t.Errorf("the run's own client got %q", got)
			}
			wantPrivate(t, port)
		}
	}

	together(t, map[string]func(*testing.T){
		"epx forward":       func(t *testing.T) { wantPrivate(t, r.startPrinting(t, "forward")()) },
		"epx run":           run("run"),
		"epx run --proxies": run(append([]string{"run"}, r.inputs...)...),
		"a stated address serves everyone": func(t *testing.T) {
			if got := curlAs(t, nobody, r.startPrinting(t, "forward", "--listen", "127.0.0.1:0")()); got != "the page" {
				t.Errorf("another user got %q", got)
			}
		},
	})
}
