package transport

// listRoom keeps the gateway's unused connections from exhausting the connection limit of the
// vendor account that the entries of a list share. Its methods do nothing for a proxy that is in no
// list.
type listRoom struct {
	idle   *idleConnections
	spares *spares
	// The mutex of an account is taken before the mutexes of idle and spares.
	accounts accounts
}

func newListRoom(idle *idleConnections, spares *spares) *listRoom {
	return &listRoom{idle: idle, spares: spares, accounts: accounts{byList: map[string]*account{}}}
}

// begin is called before a new connection is opened, and end must be called afterwards. A list
// whose account has a ceiling on connections gets no spare connections.
func (l *listRoom) begin(a *Attempt) {
	if a.List == "" {
		return
	}
	a.account = l.accounts.of(a.List, a.opened)
	a.account.opening.Add(1)
	if l.keepBelowCeiling(a) {
		a.Spare = false
	}
}

func (l *listRoom) end(a *Attempt) {
	if a.account != nil {
		a.account.opening.Add(-1)
	}
}

// hasCeiling reports whether the account of the attempt's list has a ceiling on connections.
func (l *listRoom) hasCeiling(a *Attempt) bool {
	if a.List == "" {
		return false
	}
	_, limited := l.accounts.of(a.List, a.opened).excess(a.opened)
	return limited
}

// keepBelowCeiling closes unused connections to keep the account below its ceiling, and reports
// whether it has a ceiling. Only unused connections are closed, so a wrong ceiling delays no
// request.
func (l *listRoom) keepBelowCeiling(a *Attempt) bool {
	excess, limited := a.account.excess(socketClock.Now())
	l.closeUnused(a, excess)
	return limited
}

// closeUnused closes up to n unused connections of the list, and returns their number. Spare
// connections are closed before idle connections, because they are cheaper to replace.
func (l *listRoom) closeUnused(a *Attempt, n int) int {
	if n <= 0 {
		return 0
	}
	closed := l.spares.closeInAccount(a.account, n)
	return closed + l.idle.closeOld(inList(a.List), n-closed)
}

// refused notes that an entry of a proxy list has refused a connection, after which the attempt can
// connect again. An entry that cannot even be reached is dead, and says nothing about whether the
// list's vendor account is full.
func (l *listRoom) refused(a *Attempt, f *Fault) {
	if a.account == nil || f.Progress == Dialing {
		return
	}
	a.refusals.connections = max(a.refusals.connections, a.account.established())
	if a.account.refused(a.ProxyID, socketClock.Now()) {
		a.refusals.suspectsAccount = true
	}
}

// refusedPlain closes unused connections to make room for the caller's next try, if several entries
// seem to refuse plain requests.
func (l *listRoom) refusedPlain(a *Attempt) {
	if a.account != nil {
		a.refusals.suspectsAccount = a.account.refusedPlain(a.ProxyID, socketClock.Now())
		a.MadeRoom = l.free(a)
	}
}

// couldFree reports whether free would return true, without closing any connection.
func (l *listRoom) couldFree(a *Attempt) bool {
	if !a.refusals.suspectsAccount {
		return false
	}
	return a.account.mayGetRoom(socketClock.Now(), l.idle.hasInList(a.List) || l.spares.hasInAccount(a.account))
}

// free closes a few unused connections if the vendor account of the attempt's proxy list may be at
// its connection limit. It reports whether connections of the account have just been closed.
func (l *listRoom) free(a *Attempt) bool {
	return a.refusals.suspectsAccount && a.account.spend(socketClock.Now(), func(n int) int {
		return l.closeUnused(a, n)
	})
}

// accepted notes that the proxy has accepted the attempt's new connection.
func (l *listRoom) accepted(a *Attempt) {
	switch {
	case a.account == nil:
	case a.refusals.beyondChance() && a.refusals.connections > 0:
		a.account.accepted(&witness{a.ProxyID, a.refusals.connections}, socketClock.Now())
		l.keepBelowCeiling(a)
	default:
		a.account.accepted(nil, socketClock.Now())
	}
}
