package main

import (
	"context"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"nemcon.invalid/nemcon"
)

// A seller is a gRPC service, which sells the item that a call's metadata names, and commits that alone.
type seller struct {
	grpc_health_v1.UnimplementedHealthServer
}

func (seller) Check(ctx context.Context, _ *grpc_health_v1.HealthCheckRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	item := append(metadata.ValueFromIncomingContext(ctx, "item"), "called")[0]
	return nil, exec(nemcon.Outside(context.Background()), db, sell, item)
}

var sellerAddress = sync.OnceValue(func() string {
	listener, server := must(net.Listen("tcp", "127.0.0.1:0")), grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(server, seller{})
	go server.Serve(listener)
	return "passthrough:///" + listener.Addr().String()
})

type tenantKey struct{}

// callSeller calls on an open connection, where nothing waits for a cancelled context, and ignores the call's error.
func callSeller(ctx context.Context, options ...grpc.DialOption) any {
	channel := must(grpc.NewClient(sellerAddress(), append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))...))
	defer channel.Close()
	client := grpc_health_v1.NewHealthClient(channel)
	client.List(context.Background(), nil)
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	client.Check(ctx, nil)
	return "ok"
}

func init() {
	guard := grpc.WithPerRPCCredentials(nemcon.GRPCGuard{})
	naming := func(ctx context.Context) context.Context {
		return metadata.NewOutgoingContext(ctx, metadata.Pairs("item", "named"))
	}
	traps["grpc"] = func(ctx context.Context) any { return callSeller(ctx) }
	traps["grpc-appended"] = func(ctx context.Context) any {
		return callSeller(metadata.AppendToOutgoingContext(ctx, "item", "named"))
	}
	traps["grpc-guarded"] = func(ctx context.Context) any { return callSeller(naming(ctx), guard) }
	traps["grpc-outside"] = func(ctx context.Context) any {
		callSeller(nemcon.Outside(ctx), guard)
		return callSeller(nemcon.Outside(naming(ctx)), guard)
	}
	traps["grpc-after-commit"] = func(ctx context.Context) any {
		nemcon.AfterCommit(context.WithValue(ctx, tenantKey{}, "north"), func(ctx context.Context) {
			callSeller(metadata.AppendToOutgoingContext(ctx, "item", ctx.Value(tenantKey{}).(string)), guard)
		})
		return "ok"
	}
}
