// The examples of go/README.md that begin a transaction: `service URL NEMCON STOCK`. It places one order twice.
package main

import (
	"context"
	"database/sql"
	"log"
	"net/http"
	"os"

	_ "github.com/jackc/pgx/v5/stdlib"
	"nemcon.invalid/nemcon"
)

func main() {
	ctx, id, nemconURL, stockURL := context.Background(), "7", os.Args[2], os.Args[3]
	pool, err := sql.Open("pgx", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	// PAGE: nemcon.Configure
	if err != nil {
		log.Fatal(err)
	}
	for range 2 {
		// PAGE: nemcon.Transact
		if err != nil {
			log.Fatal(err)
		}
	}
}
