package top

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gdamore/tcell/v2"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	activityInterval = time.Second
	// Budgets come from the Kubernetes API, and change slowly there.
	problemInterval = 5 * time.Second
)

var errNoScreen = errors.New("cannot show a live view in this terminal")

// dataSource is where the live view gets its data. The client retries each call for ten seconds,
// and backs off meanwhile.
type dataSource struct {
	activity func(context.Context, client.ActivityQuery) (client.Activity, error)
	problems func(context.Context) (report.Headlines, error)
}

// fetcher is one request. It returns the change that its result makes, which only the drawing
// goroutine may apply.
type fetcher func(context.Context) func(*viewState)

func (source dataSource) fetchActivity(q client.ActivityQuery) fetcher {
	return func(ctx context.Context) func(*viewState) {
		activity, err := source.activity(ctx, q)
		at := time.Now()
		return func(s *viewState) {
			if q != s.query {
				return
			}

			s.failure = err
			if errors.Is(err, client.ErrUnauthorized) {
				s.failure = exit.ErrWrongToken
			}
			if err == nil {
				s.samples[q] = takenSample{activity, at}
			}
		}
	}
}

func (source dataSource) fetchProblems(ctx context.Context) func(*viewState) {
	notes, err := source.problems(ctx)
	return func(s *viewState) {
		if err == nil {
			s.problems = notes.Problems
			s.budgets = notes.Budgets
		}
	}
}

// poll repeats fetch, with a pause between two calls, until ctx ends. It runs apart from the
// drawing, so that a slow operator does not hold up a key.
func poll(ctx context.Context, pause time.Duration, fetch fetcher, changes chan<- func(*viewState)) {
	for change := fetch(ctx); ctx.Err() == nil; change = fetch(ctx) {
		select {
		case changes <- change:
		case <-ctx.Done():
		}

		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// watch shows state until the user quits or ctx ends. It returns errNoScreen if the terminal cannot
// be used.
func watch(ctx context.Context, source dataSource, state *viewState) error {
	screen, err := tcell.NewScreen()
	if err == nil {
		err = screen.Init()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errNoScreen, err)
	}
	defer screen.Fini()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	events := make(chan tcell.Event)
	go screen.ChannelEvents(events, ctx.Done())

	changes := make(chan func(*viewState))
	go poll(ctx, problemInterval, source.fetchProblems, changes)
	for ctx.Err() == nil {
		viewing, leave := context.WithCancel(ctx)
		go poll(viewing, activityInterval, source.fetchActivity(state.query), changes)
		quit := showView(viewing, screen, state, events, changes)
		leave()
		if quit {
			break
		}
	}
	return nil
}

// showView draws state after each event and change. It returns when the user switches the view or
// quits, or ctx ends.
func showView(
	ctx context.Context,
	screen tcell.Screen,
	state *viewState,
	events <-chan tcell.Event,
	changes <-chan func(*viewState),
) (quit bool) {
	// The age of a sample grows without an event.
	tick := time.NewTicker(activityInterval)
	defer tick.Stop()

	for query := state.query; query == state.query; {
		draw(screen, state)
		select {
		case <-ctx.Done():
			return true
		case <-tick.C:
		case change := <-changes:
			change(state)
		case event := <-events:
			switch event := event.(type) {
			case nil, *tcell.EventError: // The terminal is gone.
				return true
			case *tcell.EventResize:
				screen.Sync()
			case *tcell.EventKey:
				if state.press(event) {
					return true
				}
			}
		}
	}
	return false
}

func draw(screen tcell.Screen, state *viewState) {
	screen.Clear()
	width, height := screen.Size()
	for y, line := range state.screen(width, height, time.Now()) {
		screen.PutStrStyled(0, y, line.text, line.style)
	}
	screen.Show()
}
