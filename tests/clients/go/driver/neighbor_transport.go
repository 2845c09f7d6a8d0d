// How the heavy client reaches its endpoints. It bypasses clientv3, which would add retries and logins of its own.

package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

const restConnections = 500

type (
	message = proto.Message
	method  struct{ grpc, rest string }
)

var (
	putMethod   = method{"/etcdserverpb.KV/Put", "kv/put"}
	rangeMethod = method{"/etcdserverpb.KV/Range", "kv/range"}
	txnMethod   = method{"/etcdserverpb.KV/Txn", "kv/txn"}
	loginMethod = method{"/etcdserverpb.Auth/Authenticate", "auth/authenticate"}
	grantMethod = method{"/etcdserverpb.Lease/LeaseGrant", "lease/grant"}
	leaseMethod = method{"/etcdserverpb.Lease/LeaseTimeToLive", "lease/timetolive"}
	hashMethod  = method{"/etcdserverpb.Maintenance/HashKV", "maintenance/hashkv"}
)

// A transport sends each request to the endpoint that its number selects.
type transport interface {
	invoke(ctx context.Context, number int64, called method, request, response message) error
	// countKeys returns the number of keys in the response to a Range, or to a Txn with one Range.
	countKeys(ctx context.Context, number int64, called method, request message) (int, error)
	// watch opens a stream, which lasts as long as the context.
	watch(ctx context.Context, number int64, request *pb.WatchRequest) error
}

func connect(f flood) (transport, error) {
	direct := &grpcTransport{}
	options := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32), grpc.WaitForReady(true))}
	if f.Kind == "watch" {
		// Otherwise gRPC would accept up to 16 MB for each unread stream.
		options = append(options, grpc.WithStaticStreamWindowSize(64<<10), grpc.WithStaticConnWindowSize(16<<20))
	}
	for _, endpoint := range slices.Repeat(f.Endpoints, max(f.Connections, 1)) {
		if !strings.HasPrefix(endpoint, "unix:") {
			endpoint = "passthrough:///" + endpoint
		}
		connection, err := grpc.NewClient(endpoint, options...)
		if err != nil {
			return nil, err
		}
		connection.Connect()
		direct.connections = append(direct.connections, connection)
	}
	if f.User != "" {
		login, response := &pb.AuthenticateRequest{Name: f.User, Password: f.Password}, &pb.AuthenticateResponse{}
		if err := direct.invoke(context.Background(), 0, loginMethod, login, response); err != nil {
			return nil, err
		}
		direct.token = response.Token
	}
	if !f.Rest {
		return direct, nil
	}
	for _, connection := range direct.connections {
		connection.Close()
	}
	each := restConnections / len(f.Endpoints)
	pool := func() *http.Client {
		return &http.Client{Transport: &http.Transport{MaxConnsPerHost: each, MaxIdleConnsPerHost: each, DisableCompression: true}}
	}
	return &restTransport{f.Endpoints, direct.token, pool(), pool()}, nil
}

// A grpcTransport has one connection to each endpoint.
type grpcTransport struct {
	connections []*grpc.ClientConn
	token       string
}

func (t *grpcTransport) connection(number int64) *grpc.ClientConn {
	return t.connections[number%int64(len(t.connections))]
}

func (t *grpcTransport) withToken(ctx context.Context) context.Context {
	if t.token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, "token", t.token)
}

func (t *grpcTransport) invoke(ctx context.Context, number int64, called method, request, response message) error {
	if called != loginMethod {
		ctx = t.withToken(ctx)
	}
	return t.connection(number).Invoke(ctx, called.grpc, request, response)
}

func (t *grpcTransport) countKeys(ctx context.Context, number int64, called method, request message) (int, error) {
	if called == rangeMethod {
		response := &pb.RangeResponse{}
		err := t.invoke(ctx, number, called, request, response)
		return len(response.Kvs), err
	}
	response := &pb.TxnResponse{}
	if err := t.invoke(ctx, number, called, request, response); err != nil || len(response.Responses) != 1 {
		return 0, err
	}
	return len(response.Responses[0].GetResponseRange().GetKvs()), nil
}

func (t *grpcTransport) watch(ctx context.Context, number int64, request *pb.WatchRequest) error {
	stream, err := pb.NewWatchClient(t.connection(number)).Watch(t.withToken(ctx))
	if err != nil {
		return err
	}
	return stream.Send(request)
}

// A restTransport spreads restConnections connections of HTTP/1.1 over the endpoints.
type restTransport struct {
	endpoints      []string
	token          string
	calls, watches *http.Client // apart, so that unread watches leave connections for the writes
}

func (t *restTransport) post(ctx context.Context, client *http.Client, number int64, path string, body message) (io.ReadCloser, error) {
	encoded, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(body)
	if err != nil {
		return nil, err
	}
	url := "http://" + t.endpoints[number%int64(len(t.endpoints))] + "/v3/" + path
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(encoded))
	if err != nil {
		return nil, err
	}
	if t.token != "" && path != loginMethod.rest {
		request.Header.Set("Authorization", t.token)
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return nil, fmt.Errorf("%s: %s", response.Status, bytes.TrimSpace(text))
	}
	return response.Body, nil
}

func (t *restTransport) fetch(ctx context.Context, number int64, called method, request message) ([]byte, error) {
	body, err := t.post(ctx, t.calls, number, called.rest, request)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

func (t *restTransport) invoke(ctx context.Context, number int64, called method, request, response message) error {
	text, err := t.fetch(ctx, number, called, request)
	if err != nil {
		return err
	}
	return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, response)
}

// Decoding a list would cost the client more CPU than it costs the servers.
func (t *restTransport) countKeys(ctx context.Context, number int64, called method, request message) (int, error) {
	text, err := t.fetch(ctx, number, called, request)
	return bytes.Count(text, []byte(`"key":`)), err
}

func (t *restTransport) watch(ctx context.Context, number int64, request *pb.WatchRequest) error {
	body, err := t.post(ctx, t.watches, number, "watch", request)
	if err == nil {
		context.AfterFunc(ctx, func() { body.Close() })
	}
	return err
}
