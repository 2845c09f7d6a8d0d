// An application that registers itself, with the code of docs/discovery.md.

package main

import (
	"context"
	"fmt"
	"io"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
)

func register(ctx context.Context, client *clientv3.Client, id, address string) error {
	const target = "/skydns/local/cluster/orders"
	session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
	if err != nil {
		return err
	}
	manager, err := endpoints.NewManager(client, target)
	if err != nil {
		return err
	}
	return manager.AddEndpoint(ctx, target+"/"+id, endpoints.Endpoint{Addr: address}, clientv3.WithLease(session.Lease()))
}

// stayRegistered returns when its input ends.
func stayRegistered(endpoint, user, password, address string) {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Username: user, Password: password})
	must(err, "connect")
	must(register(context.Background(), client, address, address), "register")
	fmt.Println("registered")
	_, err = io.Copy(io.Discard, os.Stdin)
	must(err, "read the input")
}
