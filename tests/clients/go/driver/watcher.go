// A clientv3 watcher that checks its events.

package main

import (
	"context"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

type watcher struct {
	run      *run
	cancel   context.CancelFunc
	revision atomic.Int64  // of the latest event
	notified atomic.Int64  // the revision of the latest progress notification
	changed  chan struct{} // closed when the watch has ended
}

// watch returns once the watch exists or has failed. It must see every version of its keys, starting with the first.
func (r *run) watch(parent context.Context, c *clientv3.Client, key string, options ...clientv3.OpOption) *watcher {
	ctx, cancel := context.WithCancel(parent)
	w := &watcher{run: r, cancel: cancel, changed: make(chan struct{}, 1)}
	overdue := time.AfterFunc(r.deadline(), func() {
		r.report(failedCall, "Watch", "the watch was not created before the deadline")
		cancel()
	})
	defer overdue.Stop()
	go w.read(ctx, c.Watch(ctx, key, append(options, clientv3.WithCreatedNotify())...))
	<-w.changed
	return w
}

func (w *watcher) read(ctx context.Context, responses clientv3.WatchChan) {
	defer close(w.changed)
	versions := map[string]int64{}
	reason := "the watch ended"
	for response := range responses {
		if err := response.Err(); err != nil {
			reason = err.Error()
			break
		}
		if response.IsProgressNotify() {
			w.notified.Store(response.Header.Revision)
		}
		for _, event := range response.Events {
			next := versions[string(event.Kv.Key)] + 1
			if event.Kv.Version > next {
				w.run.report(missingEvent, "Watch", "a version was skipped")
			}
			w.run.expect(event.Kv.Version >= next, "Watch", "an event was delivered twice")
			versions[string(event.Kv.Key)] = event.Kv.Version
			w.revision.Store(event.Kv.ModRevision)
		}
		select {
		case w.changed <- struct{}{}:
		default:
		}
	}
	if ctx.Err() == nil {
		w.run.report(failedCall, "Watch", reason)
	}
}

// await waits for the event of a revision. If that fails, the problem has been reported.
func (w *watcher) await(revision int64) bool {
	overdue := time.After(w.run.deadline())
	for w.revision.Load() < revision {
		select {
		case _, open := <-w.changed:
			if !open {
				return false
			}
		case <-overdue:
			w.run.report(missingEvent, "Watch", "the event did not arrive before the deadline")
			return false
		}
	}
	return true
}

// awaitProgress repeats an action until a progress notification has reached the revision.
func (w *watcher) awaitProgress(revision int64, action func()) {
	overdue := time.After(w.run.deadline())
	for w.notified.Load() < revision {
		action()
		select {
		case _, open := <-w.changed:
			if !open {
				return
			}
		case <-time.After(retryWait):
		case <-overdue:
			w.run.report(missingEvent, "Watch", "no progress notification arrived before the deadline")
			return
		}
	}
}
