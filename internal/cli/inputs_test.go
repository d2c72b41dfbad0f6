package cli

import (
	"slices"
	"strings"
	"testing"
)

func TestProxyFlag_BadInputNamesTheFlagAndNoSecret(t *testing.T) {
	const url = "http://joe:zzz@127.0.0.1:1"
	for _, c := range []struct {
		flags          []string
		variable, want string
	}{
		{flags: []string{"--proxy="}, want: "--proxy: it must be HOST:PORT"},
		{flags: []string{"--proxy=http://joe:zzz@127.0.0.1"}, want: "--proxy: it must be HOST:PORT"},
		{flags: []string{"--proxy=http://127.0.0.1:1/list?token=zzz"}, want: "--proxy: it must be HOST:PORT"},
		{flags: []string{"--proxy", "HTTP_PROXY=" + url}, want: "--proxy: it must be HOST:PORT"},
		{flags: []string{"--proxy", url + "," + url}, want: "--proxy: it must be HOST:PORT"},
		{flags: []string{"--proxy", "--rotating", url}, want: "--proxy: it must be HOST:PORT"},
		{flags: []string{"--proxy=socks4://joe:zzz@127.0.0.1:1"}, want: "--proxy: the scheme is not supported"},
		{flags: []string{"--proxy=env"}, want: "--proxy env needs the proxy's URL in EGRESS_LIST_PROXY"},
		{flags: []string{"--proxy=env"}, variable: url + "\n" + url, want: "--proxy env: EGRESS_LIST_PROXY: it must be one proxy"},
		{flags: []string{"--proxy", url, "--proxy", url}, want: "--proxy can be given only once"},
		{flags: []string{"--proxy", url, "--proxies=list.txt"}, want: "--proxy cannot be combined with --proxies"},
		{flags: []string{"--proxy", url, "--format=csv"}, want: "--format applies only together with --proxies"},
		{flags: []string{"--proxy", url, "--rotating", "--observe-exit"}, want: "--observe-exit cannot be combined with --rotating"},
		{flags: []string{"--proxy", url, "--rotating", "--session=cart"}, want: "--session cannot be combined with --rotating"},
		{flags: []string{"--rotating"}, want: "--rotating applies only together with --proxies or --proxy"},
	} {
		t.Setenv("EGRESS_LIST_PROXY", c.variable)
		code, stdout, stderr := offline(t, "", slices.Concat([]string{"run"}, c.flags, []string{"--", "true"})...)
		if code != exitInvalid || stdout != "" || !strings.Contains(stderr, c.want) || strings.Contains(stderr, "zzz") {
			t.Errorf("%q: exit code %d and %q, want 2 and %q", c.flags, code, stdout+stderr, c.want)
		}
	}
}

func TestDetach_MovesOnlyTheProxyOutOfTheArguments(t *testing.T) {
	for _, proxy := range []string{"--proxy joe:z=z@gate.test:1", "--proxy=joe:z=z@gate.test:1"} {
		args, variables := moveProxyToEnvironment(strings.Fields("serve " + proxy + " -f a.yaml"))
		if strings.Join(args, " ") != "serve -f a.yaml" || !slices.Equal(variables, []string{envDetachedProxy + "=joe:z=z@gate.test:1"}) {
			t.Errorf("%s gives the arguments %q and the variables %q", proxy, args, variables)
		}
	}
}
