// The light clients beside a heavy one. ../../neighborhood.py describes them.

package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

const (
	smallCallInterval = 100 * time.Millisecond
	smallCallKey      = "/bystander/key"
	concurrentJoins   = 4 // more would be a flood of logins
	fleetsFirstBurst  = 5 * time.Second
)

type bystanderSettings struct {
	Endpoints                []string
	Clients, TTL, DeadlineMs int
	User, Password           string
}

// A bystander has a connection, a watch, a lease and a lock of its own.
type bystander struct {
	*clientv3.Client
	session *concurrency.Session
	lock    *concurrency.Mutex
	watched atomic.Int64 // the revision of the last event
}

type bystanders struct {
	bystanderSettings
	all     []*bystander
	stopped chan bool
	calls   sync.WaitGroup

	sync.Mutex
	began         time.Time
	written       int64 // the highest acknowledged revision
	reads         []time.Duration
	first, later  []time.Duration // of all calls, by whether they began during the flood's first burst
	failures      []string
	earlyFailures int // of calls that began within fleetsFirstBurst
	wrong         []string
}

var theBystanders *bystanders

func (s bystanderSettings) join(name string) (b *bystander, err error) {
	b = &bystander{}
	b.Client, err = clientv3.New(clientv3.Config{Endpoints: s.Endpoints, Username: s.User, Password: s.Password, Logger: zap.NewNop()})
	if err != nil {
		return nil, err
	}
	events := b.Watch(b.Ctx(), name, clientv3.WithCreatedNotify())
	if created := <-events; created.Err() != nil {
		return nil, created.Err()
	}
	go func() {
		for response := range events {
			for _, event := range response.Events {
				b.watched.Store(event.Kv.ModRevision)
			}
		}
	}()
	if b.session, err = concurrency.NewSession(b.Client, concurrency.WithTTL(s.TTL)); err != nil {
		return nil, err
	}
	b.lock = concurrency.NewMutex(b.session, name+"/lock")
	return b, b.lock.Lock(b.Ctx())
}

func joinAll(s bystanderSettings) (*bystanders, error) {
	group := &bystanders{bystanderSettings: s, all: make([]*bystander, s.Clients), stopped: make(chan bool)}
	errs, places := make([]error, s.Clients), make(chan bool, concurrentJoins)
	concurrently(s.Clients, func(index int) {
		places <- true
		group.all[index], errs[index] = s.join(fmt.Sprint(smallCallKey, index))
		<-places
	})
	return group, cmp.Or(errs...)
}

// record counts a failed call with the time that it took, so that failures do not improve the quantiles.
func (g *bystanders) record(began time.Time, err error) {
	if began.Sub(g.began) < firstBurst {
		g.first = append(g.first, time.Since(began))
	} else {
		g.later = append(g.later, time.Since(began))
	}
	if err != nil {
		g.failures = append(g.failures, brief(err))
		if began.Sub(g.began) < fleetsFirstBurst {
			g.earlyFailures++
		}
	}
}

func (g *bystanders) write(ctx context.Context) {
	began := time.Now()
	response, err := g.all[0].Put(ctx, smallCallKey+"0", "value")
	g.Lock()
	defer g.Unlock()
	if g.record(began, err); err == nil {
		g.written = max(g.written, response.Header.Revision)
	}
}

func (g *bystanders) read(ctx context.Context) {
	g.Lock()
	began, written := time.Now(), g.written
	g.Unlock()
	response, err := g.all[0].Get(ctx, smallCallKey+"0")
	g.Lock()
	defer g.Unlock()
	g.reads = append(g.reads, time.Since(began))
	if g.record(began, err); err == nil && written > 0 && (len(response.Kvs) != 1 || response.Kvs[0].ModRevision < written) {
		g.wrong = append(g.wrong, fmt.Sprintf("a read missed the write of revision %d", written))
	}
}

// list asks for a range that it has not asked for before, so that no mirror answers.
func (g *bystanders) list(ctx context.Context) {
	began := time.Now()
	_, err := g.all[0].Get(ctx, fmt.Sprint("/bystander/", began.UnixNano(), "/"), clientv3.WithPrefix())
	g.Lock()
	defer g.Unlock()
	g.record(began, err)
}

func (g *bystanders) withDeadline(call func(context.Context)) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(g.DeadlineMs)*time.Millisecond)
	defer cancel()
	call(ctx)
}

// makeCalls lets the first bystander write, read and list in turn, on a schedule that slow responses do not delay.
func (g *bystanders) makeCalls() {
	ticks := time.Tick(smallCallInterval)
	for turn := 0; ; turn++ {
		g.calls.Go(func() { g.withDeadline([]func(context.Context){g.write, g.read, g.list}[turn%3]) })
		select {
		case <-g.stopped:
			return
		case <-ticks:
		}
	}
}

// hasLost is true if the client has given up its lease, or the cluster says that the lock is gone.
func (b *bystander) hasLost(ctx context.Context) bool {
	if b.session.Ctx().Err() != nil {
		return true
	}
	response, err := b.Get(ctx, b.lock.Key())
	return b.session.Ctx().Err() != nil || (err == nil && len(response.Kvs) == 0)
}

func (g *bystanders) report() object {
	g.calls.Wait()
	var lost atomic.Int64
	g.withDeadline(func(ctx context.Context) {
		concurrently(g.Clients, func(index int) {
			if g.all[index].hasLost(ctx) {
				lost.Add(1)
			}
		})
		for g.all[0].watched.Load() < g.written && ctx.Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
	})
	if g.all[0].watched.Load() < g.written {
		g.failures = append(g.failures, "the watch has not delivered the last write")
	}
	return object{"lost": lost.Load(), "calls": len(g.first) + len(g.later), "failures": append([]string{}, g.failures...),
		"early_failures": g.earlyFailures, "wrong": append([]string{}, g.wrong...), "median_read_s": quantile(g.reads, 0.5),
		"first_slowest_s": slices.Max(g.first).Seconds(), "p99_s": quantile(g.later, 0.99)}
}

func controlBystanders(r request) (_ any, err error) {
	switch r.Op {
	case "bystanders-join":
		theBystanders, err = joinAll(r.Bystanders)
		return true, err
	case "bystanders-start":
		theBystanders.began = time.Now()
		theBystanders.calls.Go(theBystanders.makeCalls)
		return true, nil
	case "bystanders-stop":
		close(theBystanders.stopped)
		return true, nil
	case "bystanders-report":
		return theBystanders.report(), nil
	}
	return nil, r.unknown()
}
