package logs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

const (
	// The chart and the kustomize base both give a program's Pods this label, with namePrefix and
	// the name of its container.
	nameLabel  = "app.kubernetes.io/name"
	namePrefix = "egress-proxies-"
	// podInterval is the pause between two checks for new Pods and ended streams.
	podInterval = 2 * time.Second
	listTimeout = time.Minute
)

// ErrNoPods says that none of the programs has a Pod.
var ErrNoPods = errors.New("there are no Pods")

// ReadPods reads the logs of all Pods of the programs, which are "operator" and "gateway".
// Following picks up new Pods, and resumes after a restart or a broken connection without repeating
// lines. Errors: ErrNoPods, those of the Kubernetes API and of o.Line.
func ReadPods(ctx context.Context, api typedcorev1.PodInterface, programs []string, o Options) error {
	r := &podReader{
		api:      api,
		o:        o,
		selector: fmt.Sprintf("%s in (%s%s)", nameLabel, namePrefix, strings.Join(programs, ","+namePrefix)),
	}
	pods, err := r.list(ctx)
	switch {
	case err != nil:
		return err
	case len(pods) == 0:
		return ErrNoPods
	case o.Follow:
		return r.follow(ctx, pods)
	}

	var failures []error
	for _, pod := range pods {
		failures = append(failures, r.read(ctx, newPodLog(&pod, o.Tail)))
	}
	return errors.Join(failures...)
}

// podLog is how far the log of one Pod has been read.
type podLog struct {
	pod, container string
	tail           int
	// last is the time of the last line.
	last time.Time
	// trouble is the last error that was reported.
	trouble string
	// reading is set while a goroutine owns the other fields.
	reading atomic.Bool
}

func newPodLog(pod *corev1.Pod, tail int) *podLog {
	return &podLog{pod: pod.Name, container: strings.TrimPrefix(pod.Labels[nameLabel], namePrefix), tail: tail}
}

type podReader struct {
	api      typedcorev1.PodInterface
	selector string

	// mu is held during the calls of o's functions.
	mu sync.Mutex
	o  Options
}

// outputError is an error of Options.Line.
type outputError struct{ error }

func (r *podReader) list(ctx context.Context) ([]corev1.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	list, err := r.api.List(ctx, metav1.ListOptions{LabelSelector: r.selector})
	if err != nil {
		return nil, fmt.Errorf("listing the Pods: %w", err)
	}
	return list.Items, nil
}

func (r *podReader) follow(parent context.Context, pods []corev1.Pod) error {
	var streams sync.WaitGroup
	defer streams.Wait()

	ctx, fail := context.WithCancelCause(parent)
	defer fail(nil)

	logs := map[types.UID]*podLog{}
	trouble := ""

	// A Pod that appears later is read from its start.
	for tail := r.o.Tail; ; tail = -1 {
		maps.DeleteFunc(logs, func(uid types.UID, _ *podLog) bool {
			return !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.UID == uid })
		})
		for _, pod := range pods {
			if logs[pod.UID] == nil {
				logs[pod.UID] = newPodLog(&pod, tail)
			}
			if l := logs[pod.UID]; !l.reading.Swap(true) {
				streams.Go(func() {
					defer l.reading.Store(false)
					r.handle(ctx, r.read(ctx, l), &l.trouble, fail)
				})
			}
		}

		select {
		case <-ctx.Done():
			if parent.Err() != nil {
				return nil // This is how following ends.
			}
			return context.Cause(ctx)
		case <-time.After(podInterval):
		}

		listed, err := r.list(ctx)
		if err == nil {
			pods = listed
		}
		r.handle(ctx, err, &trouble, fail)
	}
}

// handle ends the following for an error that would last. It reports another one unless previous
// has the same.
func (r *podReader) handle(ctx context.Context, err error, previous *string, fail func(error)) {
	_, output := errors.AsType[outputError](err)
	switch {
	case err == nil || ctx.Err() != nil:
		*previous = ""
	case output || apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err):
		fail(err)
	case err.Error() != *previous:
		*previous = err.Error()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.o.Trouble(err)
	}
}

// read passes on the lines after l.last until the stream ends.
func (r *podReader) read(ctx context.Context, l *podLog) error {
	options := &corev1.PodLogOptions{Container: l.container, Follow: r.o.Follow, Timestamps: true}
	seen := l.last
	if !seen.IsZero() {
		options.SinceTime = &metav1.Time{Time: seen} // It is rounded down to seconds.
	} else if l.tail >= 0 {
		options.TailLines = new(int64(l.tail))
	}

	lines := &splitter{line: func(line string) error {
		stamp, text, _ := strings.Cut(line, " ")
		at, err := time.Parse(time.RFC3339Nano, stamp)
		switch {
		case err != nil: // a message of the kubelet
			return r.pass(l.pod, line)
		case !at.After(seen):
			return nil
		}

		l.last = at
		return r.pass(l.pod, text)
	}}

	if err := r.copyLog(ctx, l.pod, options, lines); err != nil {
		return fmt.Errorf("reading the log of the Pod %s: %w", l.pod, err)
	}
	return lines.flush()
}

func (r *podReader) copyLog(ctx context.Context, pod string, options *corev1.PodLogOptions, to io.Writer) error {
	stream, err := r.api.GetLogs(pod, options).Stream(ctx)
	if err != nil {
		return err
	}
	defer stream.Close() //nolint:errcheck // only read
	_, err = io.Copy(to, stream)
	return err
}

func (r *podReader) pass(pod, text string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.o.Line(pod, text); err != nil {
		return outputError{err}
	}
	return nil
}
