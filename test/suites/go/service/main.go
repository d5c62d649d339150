// A service on the module: `service DRIVER URL [SIZE]`. It is the contract's puppet, and runs the handlers of traps.go
// and mysql.go.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/jmoiron/sqlx"
	_ "github.com/lib/pq"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
	"nemcon.invalid/nemcon"
)

var (
	db, second, unguarded *sql.DB
	dbx                   *sqlx.DB
	orm, preparing        *gorm.DB
)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	open := func(options ...nemcon.Option) *sql.DB {
		if os.Args[1] == "pgxpool" {
			return nemcon.Enlist(stdlib.OpenDBFromPool(must(pgxpool.New(context.Background(), os.Args[2]))), options...)
		}
		address := os.Args[2]
		if os.Args[1] == "mysql" {
			address = dsnOf(address)
		}
		pool := must(sql.Open(os.Args[1], address))
		pool.SetMaxIdleConns(10)
		return nemcon.Enlist(pool, options...)
	}
	db, second, unguarded = open(), open(), open(nemcon.WithoutGuard())
	if len(os.Args) > 3 {
		db.SetMaxOpenConns(must(strconv.Atoi(os.Args[3])))
	}
	dbx = sqlx.NewDb(db, "postgres")
	dialect := postgres.New(postgres.Config{DriverName: os.Args[1], Conn: db})
	orm = must(gorm.Open(dialect, &gorm.Config{Logger: logger.Discard}))
	preparing = must(gorm.Open(dialect, &gorm.Config{Logger: logger.Discard, PrepareStmt: true}))

	joins, mux := nemcon.Middleware(db), http.NewServeMux()
	mux.Handle("/{port}", joins(obey(db)))
	mux.Handle("/traps/{name}", joins(joins(http.HandlerFunc(serveTrap))))
	mux.Handle("/unguarded/{port}", nemcon.Middleware(unguarded)(obey(unguarded)))
	mux.Handle("/pools/{pool}/{port}", onPool(obey))
	mux.Handle("/pools/{pool}/traps/{name}", onPool(serveMySQLTrap))
	mux.HandleFunc("POST /join/{name}", func(response http.ResponseWriter, request *http.Request) {
		fmt.Fprint(response, nemcon.Join(request.Context(), db, request.Header.Get("Nemcon-Ticket"),
			func(ctx context.Context) error {
				err, _ := traps[request.PathValue("name")](ctx).(error)
				return err
			}))
	})
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	fmt.Println(listener.Addr().(*net.TCPAddr).Port)
	go http.Serve(listener, mux)
	io.Copy(io.Discard, os.Stdin)
}

// serveTrap answers with the trap's result, which is the status if it is a status.
func serveTrap(response http.ResponseWriter, request *http.Request) {
	result := traps[request.PathValue("name")](request.Context())
	if code, isStatus := result.(status); isStatus {
		response.WriteHeader(int(code))
	}
	fmt.Fprint(response, result)
}
