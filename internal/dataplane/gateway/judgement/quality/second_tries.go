package quality

import "time"

const (
	// budgetSize is how many second tries a principal can send at once.
	budgetSize = 10
	// pagesPerSecondTry is how many pages earn a principal one more second try. Second tries
	// therefore add only about a tenth to its traffic, even if a whole site slows down.
	pagesPerSecondTry = 10
	// lossesToStop is how many second tries in a row must lose to the first try before a site gets
	// second tries only for overdue requests. If the first try keeps winning, the pages are slow
	// and not the exits, and second tries only load the site.
	lossesToStop = 4
	// pagesPerLoss is the number of pages after which the gateway forgets one second try that was
	// sent in vain, because the first try finished sooner.
	pagesPerLoss = 100
	// leastOverdue is the shortest time after which a request gets a second try although its
	// principal's budget does not allow one. Few working pages take that long, and a client with a
	// timeout of 30 seconds can still use the second response.
	leastOverdue = 6 * time.Second
	// overdueInterval is the least time between two second tries outside the budget, while a site
	// gives no request a normal response.
	overdueInterval = 10 * time.Second
)

// Budget bounds the second tries of one principal. The zero value is full.
type Budget struct {
	// spent is how much of the budget for second tries is used, as the number of pages that would
	// fill it again.
	spent int
}

// Earn adds to the budget for second tries. It is called for each page that is served.
func (b *Budget) Earn() { b.spent = max(b.spent-1, 0) }

// Refund gives back the cost of a second try that could not be sent because it got no exit.
func (b *Budget) Refund() { b.spent = max(b.spent-pagesPerSecondTry, 0) }

func (b *Budget) take() bool {
	if b.spent+pagesPerSecondTry > budgetSize*pagesPerSecondTry {
		return false
	}
	b.spent += pagesPerSecondTry
	return true
}

// secondTries records how useful second tries have been at one site.
type secondTries struct {
	// losses measures the second tries that were sent in vain since one last finished before its
	// first try, as the number of pages after which they will all be forgotten.
	losses int
	// lastOverdue is when an overdue request was last allowed a second try while the site was
	// giving no request a normal response.
	lastOverdue time.Time
}

func (t *secondTries) served() { t.losses = max(t.losses-1, 0) }

// SecondTryWon notes that a second try has overtaken the first.
func (s *Site) SecondTryWon() { s.seconds.losses = 0 }

// SecondTryLost notes that a second try was sent in vain.
func (s *Site) SecondTryLost() {
	s.seconds.losses = min(s.seconds.losses+pagesPerLoss, lossesToStop*pagesPerLoss)
}

// AllowSecondTry reports whether a request may be sent again while its late first try is still
// running, and charges the budget b for the second try. sent is when the first try was sent.
func (s *Site) AllowSecondTry(b *Budget, sent, now time.Time) bool {
	pointless := s.seconds.losses > (lossesToStop-1)*pagesPerLoss
	switch overdue := max(s.overdueAfter(), leastOverdue); {
	case !pointless && b.take():
		return true
	case now.Sub(sent) < overdue:
		// The try is not overdue yet, because other pages have taken about as long.
		return false
	case s.responded.After(sent.Add(LeastSilence)):
		// The site responds to other requests, so an empty budget must not leave this request
		// stuck.
		return true
	case now.Sub(s.seconds.lastOverdue) >= overdueInterval && now.Sub(sent) >= overdueInterval:
		// Either the site is in trouble, or the try of every client is stuck. One second try shows
		// which.
		s.seconds.lastOverdue = now
		return true
	}
	return false
}
