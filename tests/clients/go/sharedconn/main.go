// Measures puts, gets and watch events on a connection that also runs large lists, as a Kubernetes
// API server's does. Prints JSON for tests/bench/large_responses.py.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"os"
	"slices"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	endpoint := flag.String("endpoint", "", "host:port of a member or proxy")
	prefix := flag.String("prefix", "", "keys to list")
	lists := flag.Int("lists", 10, "lists in flight")
	duration := flag.Duration("duration", 2*time.Second, "how long to measure")
	flag.Parse()

	ctx, cancel := context.WithTimeout(context.Background(), *duration+time.Minute)
	defer cancel()
	client := must(clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}}))
	watch := client.Watch(ctx, "probe", clientv3.WithCreatedNotify())
	<-watch
	arrivals := make(chan time.Time, 1)
	go func() {
		for range watch {
			arrivals <- time.Now()
		}
	}()

	var listed atomic.Int64
	for range *lists {
		go func() {
			for {
				must(client.Get(ctx, *prefix, clientv3.WithPrefix()))
				listed.Add(1)
			}
		}()
	}
	for listed.Load() < int64(2**lists) { // until the flow-control windows have grown
		time.Sleep(10 * time.Millisecond)
	}

	listed.Store(0)
	samples := map[string][]time.Duration{}
	began := time.Now()
	for time.Since(began) < *duration {
		start := time.Now()
		must(client.Put(ctx, "probe", "value"))
		samples["put"] = append(samples["put"], time.Since(start))
		samples["event"] = append(samples["event"], (<-arrivals).Sub(start))
		start = time.Now()
		must(client.Get(ctx, "probe"))
		samples["get"] = append(samples["get"], time.Since(start))
		time.Sleep(2 * time.Millisecond)
	}

	report := map[string]float64{"lists/s": float64(listed.Load()) / time.Since(began).Seconds()}
	for name, times := range samples {
		slices.Sort(times)
		report[name+" p50"] = times[len(times)/2].Seconds() * 1000
		report[name+" p90"] = times[len(times)*9/10].Seconds() * 1000
	}
	must(os.Stdout.Write(must(json.Marshal(report))))
	os.Exit(0) // without canceling the lists, which would fail them
}
