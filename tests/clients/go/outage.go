package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// Each of four goroutines alternates puts and gets, sixteen in all. Half of the goroutines set no deadline.
func putAndGet(endpoints string) {
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(endpoints, ","), Logger: zap.NewNop()})
	must(err, "connect")
	defer client.Close()
	var workers sync.WaitGroup
	for worker := range 4 {
		workers.Go(func() {
			for i := range 8 {
				ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
				if worker%2 == 0 {
					ctx = context.Background()
				}
				key := fmt.Sprintf("outage/%d/%d", worker, i)
				_, err := client.Put(ctx, key, "v")
				must(err, "put")
				read, err := client.Get(ctx, key)
				must(err, "get")
				check(len(read.Kvs) == 1 && read.Kvs[0].Version == 1, "not written exactly once: %v", read)
				cancel()
			}
		})
	}
	workers.Wait()
}
