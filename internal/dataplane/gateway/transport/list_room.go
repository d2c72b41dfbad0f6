package transport

// listRoom keeps the gateway's unused connections from filling the account that the entries of a list share. Its methods do nothing for a
// proxy that is in no list.
type listRoom struct {
	idle   *idleConnections
	spares *spares
	// The mutex of an account is taken before the mutexes of idle and spares.
	accounts accounts
}

func newListRoom(idle *idleConnections, spares *spares) *listRoom {
	return &listRoom{idle: idle, spares: spares, accounts: accounts{byList: map[string]*account{}}}
}

// begin precedes a new connection, and end must follow it. A list with a ceiling gets no spares.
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

// keepBelowCeiling reports whether there is a ceiling. Only unused connections give way, so a wrong ceiling holds back no request.
func (l *listRoom) keepBelowCeiling(a *Attempt) bool {
	excess, limited := a.account.excess(socketClock.Now())
	l.closeUnused(a, excess)
	return limited
}

// closeUnused closes up to n connections, and returns their number. Spares go first, because they are cheaper to replace.
func (l *listRoom) closeUnused(a *Attempt, n int) int {
	if n <= 0 {
		return 0
	}
	closed := l.spares.closeInAccount(a.account, n)
	return closed + l.idle.closeInList(a.List, n-closed)
}

// refused notes a refusal after which a can connect again. An entry that cannot even be reached is dead, and says nothing about its account.
func (l *listRoom) refused(a *Attempt, f *Fault) {
	if a.account == nil || f.Progress == Dialing {
		return
	}
	a.refusals.connections = max(a.refusals.connections, a.account.established())
	if a.account.refused(a.ProxyID, socketClock.Now()) {
		a.refusals.suspectsAccount = true
	}
}

// refusedPlain makes room for the caller's next try, if several entries seem to refuse plain requests.
func (l *listRoom) refusedPlain(a *Attempt) {
	if a.account != nil {
		a.refusals.suspectsAccount = a.account.refusedPlain(a.ProxyID, socketClock.Now())
		a.MadeRoom = l.free(a)
	}
}

// couldFree reports whether free would report true.
func (l *listRoom) couldFree(a *Attempt) bool {
	if !a.refusals.suspectsAccount {
		return false
	}
	return a.account.mayGetRoom(socketClock.Now(), l.idle.hasInList(a.List) || l.spares.hasInAccount(a.account))
}

// free closes a few unused connections if the account may be full, and reports whether the account has just got room.
func (l *listRoom) free(a *Attempt) bool {
	return a.refusals.suspectsAccount && a.account.spend(socketClock.Now(), func(n int) int { return l.closeUnused(a, n) })
}

// accepted notes that the proxy has accepted the new connection of a.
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
