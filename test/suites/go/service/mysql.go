package main

import (
	"context"
	"database/sql"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/jmoiron/sqlx"
	"gorm.io/driver/mysql"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
	"nemcon.invalid/nemcon"
)

// Stock is the contract's table.
type Stock struct{ ID, Free, Version int }

func (Stock) TableName() string { return "stock" }

// dsnOf takes an address that begins with mysql://.
func dsnOf(address string) string {
	parsed := must(url.Parse(address))
	return parsed.User.String() + "@tcp(" + parsed.Host + ")" + parsed.Path + "?" + parsed.RawQuery
}

// pools has an enlisted pool of one connection for each address that a request has named.
var pools sync.Map

// onPool takes the address in hexadecimal digits from the request's path.
func onPool(handlerOn func(*sql.DB) http.HandlerFunc) http.HandlerFunc {
	return func(response http.ResponseWriter, request *http.Request) {
		pool := must(sql.Open("mysql", dsnOf(string(must(hex.DecodeString(request.PathValue("pool")))))))
		pool.SetMaxOpenConns(1)
		opened := nemcon.Enlist(pool)
		db, isKnown := pools.LoadOrStore(request.PathValue("pool"), opened)
		if isKnown {
			opened.Close()
		}
		nemcon.Middleware(db.(*sql.DB))(handlerOn(db.(*sql.DB))).ServeHTTP(response, request)
	}
}

func serveMySQLTrap(db *sql.DB) http.HandlerFunc {
	return func(response http.ResponseWriter, request *http.Request) {
		fmt.Fprint(response, mysqlTraps[request.PathValue("name")](request.Context(), db))
	}
}

// gormOn sends nothing, since the request holds the pool's only connection.
func gormOn(db *sql.DB, prepares bool) *gorm.DB {
	dialect := mysql.New(mysql.Config{Conn: db, SkipInitializeWithVersion: true})
	return must(gorm.Open(dialect, &gorm.Config{Logger: logger.Discard, PrepareStmt: prepares, DisableAutomaticPing: true}))
}

func takeOne(ctx context.Context, orm *gorm.DB) any {
	return orm.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
		var stock Stock
		check(tx.First(&stock, 1).Error)
		stock.Free--
		return tx.Save(&stock).Error
	})
}

const sellOnMySQL = "INSERT INTO sale VALUES (?)"

var mysqlTraps = map[string]func(context.Context, *sql.DB) any{
	"gorm":          func(ctx context.Context, db *sql.DB) any { return gormWork(ctx, gormOn(db, false)) },
	"gorm-prepared": func(ctx context.Context, db *sql.DB) any { return gormWork(ctx, gormOn(db, true)) },
	"take-one":      func(ctx context.Context, db *sql.DB) any { return takeOne(ctx, gormOn(db, false)) },
	"sqlx": func(ctx context.Context, db *sql.DB) any {
		dbx := sqlx.NewDb(db, "mysql")
		must(dbx.NamedExecContext(ctx, "INSERT INTO sale (id) VALUES (:id)", []Sale{{"a"}, {"b"}}))
		var sales []Sale
		check(dbx.SelectContext(ctx, &sales, "SELECT id FROM sale WHERE id > ?", "a"))
		return sales
	},
	"failing-value": func(ctx context.Context, db *sql.DB) any {
		value(ctx, db, "SELECT count(*) FROM stock")
		failed := exec(ctx, db, "UPDATE stock SET free = 1 WHERE id = ?", failingValue{})
		return fmt.Sprint(failed != nil, exec(ctx, db, sellOnMySQL, "a"))
	},
	"cancelled-transaction": func(ctx context.Context, db *sql.DB) any {
		own, cancel := context.WithCancel(ctx)
		must(must(db.BeginTx(own, nil)).Exec(sellOnMySQL, "x"))
		cancel()
		return exec(ctx, db, sellOnMySQL, "a")
	},
	"timeout": func(ctx context.Context, db *sql.DB) any {
		check(exec(ctx, db, sellOnMySQL, "a"))
		own, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		exec(own, db, "SELECT sleep(600)")
		return exec(ctx, db, sellOnMySQL, "b")
	},
	"second-write": func(ctx context.Context, db *sql.DB) any {
		check(exec(ctx, db, sellOnMySQL, "a"))
		return exec(ctx, second, "REPLACE `seen` SET n = 1")
	},
	"panic": func(ctx context.Context, db *sql.DB) any { return exec(ctx, db, sellOnMySQL, panickingValue{}) },
}
