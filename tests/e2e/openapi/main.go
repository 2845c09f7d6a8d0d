// Uses the two Go clients that openapi_test.py generates beside this file. Arguments: URL TOKEN LEASE.
package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"

	"clients/codegen"
	generator "clients/generator"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func useOpenAPIGenerator(url, token, lease string) {
	config := generator.NewConfiguration()
	config.Servers[0].URL = url
	client := generator.NewAPIClient(config)
	ctx := context.WithValue(context.Background(), generator.ContextAccessToken, token)
	value, err := os.Open("go.mod")
	check(err)
	_, err = client.KeyAPI.PutKey(ctx).Key("a").Lease(lease).Body(value).Execute()
	check(err)
	found, _, err := client.KVAPI.CallRange(ctx).RangeRequest(generator.RangeRequest{Key: new("YQ=="), SortOrder: new("DESCEND")}).Execute()
	check(err)
	list, _, err := client.ReportsAPI.ListServices(ctx).State("all").Execute()
	check(err)
	service := generator.ServiceDeclaration{Name: "one", Check: new("none"), RemoveAfter: new("1h")}
	added, _, err := client.RegistrationAPI.AddService(ctx).ServiceDeclaration(service).Execute()
	check(err)
	fmt.Println(found.Kvs[0].GetLease(), list.Hosts[0].GetGroup(), added.GetService())
}

func useOapiCodegen(url, token, lease string) {
	client, err := codegen.NewClientWithResponses(url, codegen.WithRequestEditorFn(func(_ context.Context, request *http.Request) error {
		request.Header.Set("Authorization", token)
		return nil
	}))
	check(err)
	ctx := context.Background()
	_, err = client.PutKeyWithBodyWithResponse(ctx, &codegen.PutKeyParams{Key: "b", Lease: &lease}, "application/octet-stream", strings.NewReader("v"))
	check(err)
	found, err := client.RangeWithResponse(ctx, nil, codegen.RangeRequest{Key: new([]byte("b"))})
	check(err)
	list, err := client.ListServicesWithResponse(ctx, &codegen.ListServicesParams{State: new("all")})
	check(err)
	added, err := client.AddServiceWithResponse(ctx, codegen.ServiceDeclaration{Name: "two", Check: new("none"), RemoveAfter: new("1h")})
	check(err)
	fmt.Println(*(*found.JSON200.Kvs)[0].Lease, *(*list.JSON200.Hosts)[0].Group, *added.JSON200.Service)
}

func main() {
	useOpenAPIGenerator(os.Args[1], os.Args[2], os.Args[3])
	useOapiCodegen(os.Args[1], os.Args[2], os.Args[3])
}
