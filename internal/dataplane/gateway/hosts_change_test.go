package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func echoSocket(w http.ResponseWriter, v visit) {
	if v.Header.Get("Upgrade") == "" {
		return
	}
	c, in, _ := http.NewResponseController(w).Hijack()
	defer c.Close()
	io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n")
	io.Copy(c, in)
}

func (g inspector) openSocket(parameters, destination, serverName, host string) *tunnel {
	t := g.connect(destination, parameters)
	g.must(t.secure(unverified(serverName)))
	g.want("the upgrade",
		t.ask("GET", "/", "Host: "+host+"\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n").Status,
		"101 Switching Protocols")
	return t
}

func (t *tunnel) echoes() bool {
	io.WriteString(t.Conn, "ping\n")
	line, _ := t.in.ReadString('\n')
	return line == "ping\n"
}

func TestHosts_AChangedListAppliesToOpenConnections(t *testing.T) {
	w := newWeb(t, echoSocket)
	w.addExit("a")
	w.client, w.access = w.login(teamToken)
	g := w.startInspector()
	const shop, news = "shop.test", "news.test"
	unread := g.openSocket("", shop, news, news)
	w.limitTeam(shop+" "+news, "")
	w.want("a tunnel whose server name was never read is closed", fmt.Sprint(unread.closed()), "true")

	kept := []*tunnel{g.openSocket("", shop, shop, shop), g.openSocket(",inspect", shop, shop, shop)}
	cut := map[string]*tunnel{
		"destination": g.openSocket("", news, shop, shop), "server name": g.openSocket("", shop, news, shop),
		"inspected destination": g.openSocket(",inspect", news, shop, shop),
		"inspected server name": g.openSocket(",inspect", shop, news, shop),
		"Host":                  g.openSocket(",inspect", shop, shop, news),
	}
	idle, silent := g.open(news+":443", unverified(news)), g.connect(shop, "")
	w.limitTeam(shop, "")
	for name, socket := range cut {
		w.want("closed because of its "+name, fmt.Sprint(socket.closed()), "true")
	}
	for _, socket := range kept {
		w.want("an allowed socket works", fmt.Sprint(socket.echoes()), "true")
	}
	w.want("the next request of an inspected tunnel", idle.ask("GET", "/", "Host: "+news+"\r\n").Status, notAllowed)
	if err := silent.secure(unverified(news)); !isDenied(err) {
		t.Errorf("a hello after the change: %v", err)
	}
}

func TestHosts_AChangedListAppliesToAWaitingRequest(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a", capped)
	w.limitTeam("shop.test", "")
	g := w.startInspector()
	w.want("the tunnel that fills the proxy until the list changes", g.connect("shop.test", "").proxy, "a")
	status := make(chan string)
	go func() { status <- g.connect("www.shop.test", ",wait=30").Status }()
	eventually.True(t, "the request waits", func() bool { return w.ledger.Waiting() > 0 })
	w.limitTeam("news.test", "")
	w.want("the response", <-status, notAllowed)
	w.want("connections", fmt.Sprint(w.connections.Load()), "1")
}
