// The examples of go/README.md: `service URL`. Each request withdraws from the account 1, and a receipt is a row.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"net/http"
	"os"

	"github.com/jmoiron/sqlx"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"nemcon.invalid/nemcon"
)

type Account struct{ ID, Balance int }

func main() {
	pool, _ := sql.Open("pgx", os.Args[1])
	router := http.NewServeMux()
	// PAGE: nemcon.Enlist
	// PAGE: gorm.Open
	if err != nil {
		panic(err)
	}
	// PAGE: AutoMigrate
	if err != nil {
		panic(err)
	}
	sendReceipt := func(ctx context.Context, account Account) {
		dbx.MustExecContext(ctx, "INSERT INTO receipts VALUES ($1)", account.Balance)
	}
	router.HandleFunc("/", func(response http.ResponseWriter, request *http.Request) {
		ctx, id := request.Context(), 1
		var err error
		// PAGE: clause.Locking
		fmt.Fprint(response, err)
	})
	listener, _ := net.Listen("tcp", "127.0.0.1:0")
	fmt.Println(listener.Addr().(*net.TCPAddr).Port)
	panic(http.Serve(listener, handler))
}
