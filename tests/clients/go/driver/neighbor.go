// The heavy client. ../../neighborhood.py describes its settings.

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A client that is refused at once would otherwise spin.
const pauseAfterError = 50 * time.Millisecond

// The start of a flood passes as it would directly, so it is reported separately.
const firstBurst = 2 * time.Second

type flood struct {
	Kind                      string
	Endpoints                 []string
	Rest                      bool
	InFlight, Rate            int
	Connections, Directories  int // of gRPC to each endpoint, and of the written keys; 0 is 1
	DeadlineMs, Retries       int
	Keys, ValueBytes, Results int
	MinValueBytes             int    // if set, the sizes of written values vary from this to ValueBytes
	WrittenKeys               int    // 0 is 1000
	Parent                    string // of the Directories
	User, Password            string
	Revision                  int64 // at which lists read
}

var errWrongAnswer = errors.New("wrong answer")

type neighbor struct {
	flood
	transport
	value   []byte
	numbers atomic.Int64 // of attempts, which makes each request unique
	cancel  context.CancelFunc
	began   time.Time

	sync.Mutex
	latencies []time.Duration // of successful calls, with their retries
	later     int             // successful calls that ended after the first burst
	errors    map[string]int
	wrong     []string
}

var theNeighbor *neighbor

func (n *neighbor) attempt(ctx context.Context) error {
	if n.DeadlineMs > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(n.DeadlineMs)*time.Millisecond)
		defer cancel()
	}
	return n.send(ctx, n.numbers.Add(1))
}

func (n *neighbor) record(latency time.Duration, err error) {
	n.Lock()
	defer n.Unlock()
	switch {
	case err == nil:
		n.latencies = append(n.latencies, latency)
		if time.Since(n.began) > firstBurst {
			n.later++
		}
	case errors.Is(err, errWrongAnswer):
		n.wrong = append(n.wrong, err.Error())
	default:
		n.errors[brief(err)]++
	}
}

func (n *neighbor) call(ctx context.Context) {
	began := time.Now()
	for range n.Retries + 1 {
		err := n.attempt(ctx)
		if ctx.Err() != nil {
			return
		}
		if n.record(time.Since(began), err); err == nil {
			return
		}
		time.Sleep(pauseAfterError)
	}
}

// offer starts calls at a fixed rate, whatever the responses.
func (n *neighbor) offer(ctx context.Context) {
	for due := time.Now(); ctx.Err() == nil; due = due.Add(time.Second / time.Duration(n.Rate)) {
		time.Sleep(time.Until(due))
		go n.call(ctx)
	}
}

func (n *neighbor) start() {
	var ctx context.Context
	ctx, n.cancel = context.WithCancel(context.Background())
	n.began = time.Now()
	if n.Rate > 0 {
		go n.offer(ctx)
	}
	for range n.InFlight {
		go func() {
			for ctx.Err() == nil {
				if n.Kind == "watch" {
					n.ignoreEvents(ctx)
				} else {
					n.call(ctx)
				}
			}
		}()
	}
}

// stop abandons the calls in flight. The connections of gRPC stay open.
func (n *neighbor) stop() object {
	n.cancel()
	n.Lock()
	defer n.Unlock()
	result := object{"seconds": time.Since(n.began).Seconds(), "successes": len(n.latencies), "errors": n.errors,
		"later_successes": n.later, "median_s": quantile(n.latencies, 0.5), "wrong": append([]string{}, n.wrong...)}
	n.errors = map[string]int{}
	return result
}

// count returns the numbers of successes and errors so far.
func (n *neighbor) count() [2]int {
	n.Lock()
	defer n.Unlock()
	failures := 0
	for _, times := range n.errors {
		failures += times
	}
	return [2]int{len(n.latencies), failures}
}

// work makes InFlight calls, at once or at the Rate, and returns when all have ended.
func (n *neighbor) work() object {
	var calls sync.WaitGroup
	n.began, n.cancel, n.latencies = time.Now(), func() {}, nil
	for index := range n.InFlight {
		if n.Rate > 0 {
			time.Sleep(time.Until(n.began.Add(time.Duration(index) * time.Second / time.Duration(n.Rate))))
		}
		calls.Go(func() { n.call(context.Background()) })
	}
	calls.Wait()
	return n.stop()
}

// awaitRecovery returns the seconds until a small write and a read have succeeded within a second, or nil.
func (n *neighbor) awaitRecovery(limit time.Duration) any {
	began, recovered := time.Now(), make(chan bool, 1)
	for ticks := time.Tick(100 * time.Millisecond); time.Since(began) < limit; {
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			if n.writeAndRead(ctx) == nil {
				select {
				case recovered <- true:
				default:
				}
			}
		}()
		select {
		case <-recovered:
			return time.Since(began).Seconds()
		case <-ticks:
		}
	}
	return nil
}

func quantile(latencies []time.Duration, share float64) float64 {
	if len(latencies) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(latencies))[int(share*float64(len(latencies)))].Seconds()
}

func brief(err error) string { return fmt.Sprintf("%.120s", err) }

func controlNeighbor(r request) (_ any, err error) {
	n := theNeighbor
	switch r.Op {
	case "neighbor-fill":
		return fill(r.Flood)
	case "neighbor-connect":
		n = &neighbor{flood: r.Flood, value: make([]byte, r.Flood.ValueBytes), errors: map[string]int{}}
		n.transport, err = connect(r.Flood)
		theNeighbor = n
		return true, err
	case "neighbor-start":
		n.start()
		return true, nil
	case "neighbor-stop":
		return n.stop(), nil
	case "neighbor-count":
		return n.count(), nil
	case "neighbor-work":
		return n.work(), nil
	case "neighbor-recover":
		return n.awaitRecovery(time.Duration(r.Limit) * time.Second), nil
	case "neighbor-call":
		return true, n.send(context.Background(), n.numbers.Add(1))
	}
	return nil, r.unknown()
}
