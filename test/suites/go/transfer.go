// Transfers over gRPC, with the examples of go/README.md. The health service stands in for a bank's: its request names a
// transfer. `service bank URL PORT` credits, and `service teller URL COUNT ADDRESS…` makes that many transfers.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"
	"nemcon.invalid/nemcon"
	"nemcon.invalid/nemcon/nemcongrpc"
)

const users = 8

var db *sql.DB

// book has no unique key, so that a transfer which took effect twice would show.
func book(ctx context.Context, id, amount int, by string) error {
	_, err := db.ExecContext(ctx, `WITH noted AS (INSERT INTO entry VALUES ($1, $3))
		UPDATE account SET balance = balance + $2 WHERE id = $1 % 3`, id, amount, by)
	return err
}

type bank struct {
	health.UnimplementedHealthServer
}

// Check refuses each fifth transfer, after it has booked it.
func (bank) Check(ctx context.Context, request *health.HealthCheckRequest) (*health.HealthCheckResponse, error) {
	id, _ := strconv.Atoi(request.Service)
	if len(metadata.ValueFromIncomingContext(ctx, "user")) == 0 {
		return nil, status.Error(codes.Unauthenticated, "Who are you?")
	}
	if err := book(ctx, id, 1, os.Args[3]); err != nil {
		return nil, err
	}
	if id%5 == 0 {
		return nil, status.Error(codes.FailedPrecondition, "The account is closed.")
	}
	return &health.HealthCheckResponse{}, nil
}

func serve() error {
	// PAGE: grpc.NewServer
	health.RegisterHealthServer(server, bank{})
	listener, err := net.Listen("tcp", "127.0.0.1:"+os.Args[3])
	if err != nil {
		return err
	}
	fmt.Println(os.Args[3])
	return server.Serve(listener)
}

// transfer repeats the work under its key until it has committed, or the bank has refused it.
func transfer(client health.HealthClient, id int) {
	for {
		err := nemcon.Transact(context.Background(), db, func(ctx context.Context) error {
			if err := book(ctx, id, -1, "teller"); err != nil {
				return err
			}
			ctx = metadata.AppendToOutgoingContext(ctx, "user", "ann")
			_, err := client.Check(ctx, &health.HealthCheckRequest{Service: strconv.Itoa(id)})
			return err
		}, nemcon.WithKey(fmt.Sprint("transfer ", id)), nemcon.WithAttempts(1000), nemcon.WithTimeout(5*time.Second))
		if _, isOfNemcon := err.(*nemcon.Failure); err == nil || (!isOfNemcon && status.Code(err) == codes.FailedPrecondition) {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func tell() error {
	replicas, target := manual.NewBuilderWithScheme("replicas"), "replicas:///bank"
	replicas.InitialState(resolver.State{Addresses: []resolver.Address{{Addr: os.Args[4]}, {Addr: os.Args[5]}}})
	options := []grpc.DialOption{grpc.WithResolvers(replicas), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"round_robin": {}}]}`)}
	// PAGE: grpc.NewClient
	if err != nil {
		return err
	}
	count, _ := strconv.Atoi(os.Args[3])
	fmt.Println(count)
	var all sync.WaitGroup
	for user := range users {
		all.Go(func() {
			for id := user + 1; id <= count; id += users {
				transfer(health.NewHealthClient(channel), id)
			}
		})
	}
	all.Wait()
	return nil
}

func main() {
	pool, _ := sql.Open("pgx", os.Args[2])
	pool.SetMaxIdleConns(users)
	db = nemcon.Enlist(pool)
	if err := map[string]func() error{"bank": serve, "teller": tell}[os.Args[1]](); err != nil {
		panic(err)
	}
}
