package main

import (
	"context"
	"fmt"
	"sort"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Event is one write, as a watch tells it.
type Event struct {
	Key, Value string
	Rev        int64
}

// Watcher follows the keys with a prefix from the first revision on, by one watch, which the client library takes up again
// when its connection breaks.
type Watcher struct {
	Address string
	client  *clientv3.Client
	mutex   sync.Mutex
	events  []Event
	err     error // why the watch ended
}

// StartWatcher collects events in the background.
func StartWatcher(ctx context.Context, address, prefix string) (*Watcher, error) {
	client, err := Dial(address)
	if err != nil {
		return nil, err
	}
	w := &Watcher{Address: address, client: client}
	responses := client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(1))
	go func() {
		err := w.collect(responses)
		w.mutex.Lock()
		defer w.mutex.Unlock()
		w.err = err
	}()
	return w, nil
}

func (w *Watcher) collect(responses clientv3.WatchChan) error {
	for response := range responses {
		if err := response.Err(); err != nil {
			return fmt.Errorf("%s: a watch ended after revision %d: %v", w.Address, w.Revision(), err)
		}
		for _, event := range response.Events {
			if last := w.Revision(); event.Kv.ModRevision <= last {
				return fmt.Errorf("%s: a watch gave revision %d after %d", w.Address, event.Kv.ModRevision, last)
			}
			w.mutex.Lock()
			w.events = append(w.events, Event{string(event.Kv.Key), string(event.Kv.Value), event.Kv.ModRevision})
			w.mutex.Unlock()
		}
	}
	return fmt.Errorf("%s: a watch ended after revision %d", w.Address, w.Revision())
}

// Revision returns that of the last event received, or 0.
func (w *Watcher) Revision() int64 {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if len(w.events) == 0 {
		return 0
	}
	return w.events[len(w.events)-1].Rev
}

// Until returns all events up to that of revision `last`, and ends the watch.
func (w *Watcher) Until(ctx context.Context, last int64) ([]Event, error) {
	defer w.client.Close()
	for ctx.Err() == nil {
		w.mutex.Lock()
		events, err := w.events, w.err
		w.mutex.Unlock()
		if err != nil {
			return nil, err
		}
		if i := sort.Search(len(events), func(i int) bool { return events[i].Rev >= last }); i < len(events) {
			if events[i].Rev != last {
				return nil, fmt.Errorf("%s: a watch skipped revision %d", w.Address, last)
			}
			return events[:i+1], nil
		}
		time.Sleep(10 * time.Millisecond)
	}
	return nil, fmt.Errorf("%s: a watch did not get to revision %d but to %d", w.Address, last, w.Revision())
}

// Compare tells where two histories of the same keys differ.
func Compare(one, other []Event, names ...string) error {
	for i := 0; i < len(one) || i < len(other); i++ {
		if i >= len(one) || i >= len(other) || one[i] != other[i] {
			return fmt.Errorf("the histories of %s and %s differ from event %d on (%d and %d events)", names[0], names[1], i,
				len(one), len(other))
		}
	}
	return nil
}
