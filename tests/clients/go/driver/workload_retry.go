// Workloads of applications that repeat a write after an error. They write from their preparation on, so that every fault finds
// writes in flight, and a pass only waits for their progress.

package main

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	roundPause    = 20 * time.Millisecond
	roundsPerPass = 3
	shortDeadline = time.Second
)

// endless runs each item's round again and again. Its pass requires progress from every item.
func (r *run) endless(operation string, prepare func(item int) (round func())) func() {
	rounds := make([]atomic.Int64, r.Items)
	concurrently(r.Items, func(item int) {
		round := prepare(item)
		go func() {
			for r.ctx.Err() == nil {
				round()
				rounds[item].Add(1)
				time.Sleep(roundPause)
			}
		}()
	})
	return r.eachItem(func(_ *clientv3.Client, item int) {
		goal, expiry := rounds[item].Load()+roundsPerPass, time.Now().Add(r.deadline())
		for rounds[item].Load() < goal {
			if time.Now().After(expiry) {
				r.report(failedCall, operation, "no progress within the deadline")
				return
			}
			time.Sleep(roundPause)
		}
	})
}

// repeat makes a call until it succeeds. After an excused error, that attempt can take effect at any time on either route, so it
// sets inDoubt.
func (r *run) repeat(operation string, inDoubt *atomic.Bool, call func() error) {
	for r.ctx.Err() == nil {
		excuses := r.beginWrite()
		err := call()
		if err == nil {
			return
		}
		if excuses(err) {
			inDoubt.Store(true)
		} else if err != concurrency.ErrSessionExpired || !inDoubt.Load() {
			r.report(failedCall, operation, err.Error())
		}
		time.Sleep(retryWait)
	}
}

// counting returns a round that writes the next number. put returns the value that it has replaced.
func (r *run) counting(operation string, put func(value string) (previous []byte, _ error)) func() {
	var acknowledged int
	var inDoubt atomic.Bool
	return func() {
		r.repeat(operation, &inDoubt, func() error {
			previous, err := put(strconv.Itoa(acknowledged + 1))
			if err == nil {
				found, _ := strconv.Atoi(string(previous))
				r.expect(found >= acknowledged || inDoubt.Load(), operation, "an earlier write has replaced an acknowledged one")
			}
			return err
		})
		acknowledged++
	}
}

func (r *run) putReplacing(ctx context.Context, item int, value string) ([]byte, error) {
	response, err := r.clients[item%r.Streams].Put(ctx, r.key(item), value, clientv3.WithPrevKV())
	if err != nil {
		return nil, err
	}
	return response.PrevKv.GetValue(), nil
}

func repeatedPuts(r *run) func() {
	return r.endless("Put", func(item int) func() {
		return r.counting("Put", func(value string) ([]byte, error) { return r.putReplacing(r.ctx, item, value) })
	})
}

// impatientPuts gives a put up after a second, which is no error, and sends it again.
func impatientPuts(r *run) func() {
	return r.endless("Put", func(item int) func() {
		return r.counting("Put", func(value string) ([]byte, error) {
			for {
				ctx, cancel := context.WithTimeout(r.ctx, shortDeadline)
				previous, err := r.putReplacing(ctx, item, value)
				cancel()
				if err != context.DeadlineExceeded {
					return previous, err
				}
			}
		})
	})
}

func repeatedRestPuts(r *run) func() {
	clients := r.restClients()
	return r.endless("kv/put", func(item int) func() {
		c := clients[item]
		return r.counting("kv/put", func(value string) ([]byte, error) {
			response, err := c.sendAsUser(r.ctx, "kv/put", object{"key": []byte(r.key(item)), "value": []byte(value), "prev_kv": true})
			if err != nil {
				c.failOver()
			}
			return response.PrevKv.Value, err
		})
	})
}

// mutexes has two items take turns at each lock.
func mutexes(r *run) func() {
	leases := r.longLeases()
	holders, inDoubt := make([]atomic.Int64, r.Items), make([]atomic.Bool, r.Items)
	return r.endless("Mutex", func(item int) func() {
		lock := item / 2
		session := insist(r, func(context.Context) (*concurrency.Session, error) {
			return concurrency.NewSession(r.clients[item%r.Streams], concurrency.WithLease(clientv3.LeaseID(leases[item])))
		})
		mutex := concurrency.NewMutex(session, r.key(lock))
		return func() {
			r.repeat("Mutex", &inDoubt[lock], func() error { return mutex.Lock(r.ctx) })
			r.expect(holders[lock].Add(1) == 1 || inDoubt[lock].Load(), "Mutex", "the lock has two holders")
			time.Sleep(roundPause)
			holders[lock].Add(-1)
			r.repeat("Mutex", &inDoubt[lock], func() error { return mutex.Unlock(r.ctx) })
		}
	})
}
