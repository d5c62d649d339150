// This program keeps one account and takes part in nemcon's transactions over gRPC.
// Its arguments are a port and the directory that holds its state.
// The commands in examples/recipes/protos.md generate the package nemconv1.
package main

import (
	"fmt"
	"log"
	"net"
	"os"

	"example.com/seats/nemconv1"
	"google.golang.org/grpc"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatalf("usage: %s PORT DIRECTORY", os.Args[0])
	}
	port, directory := os.Args[1], os.Args[2]

	account, err := openAccount(directory)
	if err != nil {
		log.Fatalf("cannot open the account: %v", err)
	}
	listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", port))
	if err != nil {
		log.Fatal(err)
	}
	server := grpc.NewServer()
	nemconv1.RegisterApplicationServer(server, &application{account: account})
	fmt.Println("listening on", listener.Addr())
	log.Fatal(server.Serve(listener))
}
