package components

import (
	"context"
	"fmt"
	"io"
	"time"
)

// Step is one named startup task. Do blocks until the task is done.
type Step struct {
	Name string
	Do   func(context.Context) error
}

// Report prints each finished step with the time since the Report was created.
type Report struct {
	program string
	to      io.Writer
	began   time.Time
}

// NewReport returns a Report whose time starts now. Each line that it prints begins with program.
func NewReport(program string, to io.Writer) *Report {
	return &Report{program: program, to: to, began: time.Now()}
}

// Together runs steps concurrently. The first failure cancels the other steps.
func (r *Report) Together(ctx context.Context, steps ...Step) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	results := make(chan error, len(steps))
	for _, s := range steps {
		go func() {
			if err := s.Do(ctx); err != nil {
				results <- fmt.Errorf("%s: %w", s.Name, err)
				return
			}
			r.printStep(s.Name)
			results <- nil
		}()
	}

	var first error
	for range steps {
		if err := <-results; err != nil && first == nil {
			first = err
			cancel()
		}
	}
	return first
}

func (r *Report) printStep(what string) {
	fmt.Fprintf(r.to, "%s: %4.1f s  %s\n", r.program, time.Since(r.began).Seconds(), what)
}

// InOrder returns a function that runs steps one after the other, and stops at the first error.
func InOrder(steps ...func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for _, s := range steps {
			if err := s(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}
