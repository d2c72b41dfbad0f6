package flakyproxy

import (
	"context"
	"net"
)

func (p *Pool) listenOnOwnPorts(ctx context.Context, entries []entry) error {
	for _, e := range entries {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}

		p.list(listener.Addr().String(), e)
		go p.accept(ctx, listener, map[string]entry{listener.Addr().String(): e})
	}
	return nil
}

func (p *Pool) listenOnSharedPort(ctx context.Context, entries []entry) error {
	listener, err := net.ListenTCP("tcp4", nil)
	if err != nil {
		return err
	}
	_, port, err := net.SplitHostPort(listener.Addr().String())
	if err != nil {
		return err
	}

	byAddress := make(map[string]entry, len(entries))
	for i, e := range entries {
		address := net.JoinHostPort(net.IPv4(127, 97, byte(i>>8), byte(i)).String(), port)
		byAddress[address] = e
		p.list(address, e)
	}
	go p.accept(ctx, listener, byAddress)
	return nil
}

func (p *Pool) list(address string, e entry) {
	p.All = append(p.All, address)
	if !e.dead {
		p.Living = append(p.Living, address)
	}
}

// accept serves each connection as the entry whose address the client has dialled, until ctx ends.
func (p *Pool) accept(ctx context.Context, listener net.Listener, byAddress map[string]entry) {
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}

		if e, isListed := byAddress[conn.LocalAddr().String()]; isListed {
			go p.serve(ctx, conn, e)
		} else {
			_ = conn.Close()
		}
	}
}
