// The contract's puppet for Go. Each of its connections is a sql.Conn, or the sql.Tx that is open on it.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strconv"
	"strings"

	"github.com/go-sql-driver/mysql"
	"nemcon.invalid/nemcon"
)

type puppetAnswer struct {
	Rows  [][]*string `json:"rows"`
	Count int64       `json:"count"`
	Error string      `json:"error,omitempty"`
}

type puppetConnection struct {
	db   *sql.DB
	conn *sql.Conn
	tx   *sql.Tx
}

func obey(db *sql.DB) http.HandlerFunc {
	return func(response http.ResponseWriter, request *http.Request) {
		ctx := request.Context()
		test := must(net.Dial("tcp", "127.0.0.1:"+request.PathValue("port")))
		defer test.Close()
		connections := map[string]*puppetConnection{}
		for lines := bufio.NewScanner(test); lines.Scan(); {
			name, text, _ := strings.Cut(lines.Text(), " ")
			if name == "end" {
				response.WriteHeader(must(strconv.Atoi(text)))
				return
			}
			if connections[name] == nil {
				connections[name] = &puppetConnection{db: db, conn: must(db.Conn(ctx))}
				defer connections[name].close()
			}
			answer := puppetAnswer{Rows: [][]*string{}}
			if err := connections[name].run(ctx, text, &answer); err != nil {
				answer = puppetAnswer{Error: stateOf(err)}
			}
			json.NewEncoder(test).Encode(answer)
		}
		response.WriteHeader(http.StatusInternalServerError)
	}
}

func (c *puppetConnection) close() {
	if c.tx != nil {
		c.tx.Rollback()
	}
	c.conn.Close()
}

func (c *puppetConnection) run(ctx context.Context, text string, answer *puppetAnswer) (err error) {
	later := func(statement string) func(context.Context) {
		return func(ctx context.Context) { must(c.db.ExecContext(ctx, statement)) }
	}
	if statement, found := strings.CutPrefix(text, "AFTER COMMIT "); found {
		nemcon.AfterCommit(ctx, later(statement))
		return nil
	}
	if statement, found := strings.CutPrefix(text, "ON ABORT "); found {
		nemcon.OnAbort(ctx, later(statement))
		return nil
	}
	if body, found := strings.CutPrefix(text, "SEND "); found {
		text = "INSERT INTO outbox (topic, body) VALUES ('events', '" + body + "')"
	}
	switch tx := c.tx; {
	case strings.HasPrefix(text, "BEGIN"):
		c.tx, err = c.conn.BeginTx(ctx, optionsOf(text))
		return err
	case text == "COMMIT" && tx != nil:
		c.tx = nil
		return tx.Commit()
	case text == "ROLLBACK" && tx != nil:
		c.tx = nil
		return tx.Rollback()
	case text == "COMMIT", text == "ROLLBACK":
		return nil
	case tx != nil:
		return send(ctx, tx, text, answer)
	}
	return send(ctx, c.conn, text, answer)
}

func optionsOf(begin string) *sql.TxOptions {
	options := &sql.TxOptions{ReadOnly: strings.HasSuffix(begin, "READ ONLY")}
	for _, level := range []sql.IsolationLevel{sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable} {
		if strings.HasSuffix(begin, strings.ToUpper(level.String())) {
			options.Isolation = level
		}
	}
	return options
}

type sender interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
}

// send takes `SQL <- 1,2` for a statement with values.
func send(ctx context.Context, to sender, line string, answer *puppetAnswer) error {
	text, written, _ := strings.Cut(line, " <- ")
	var values []any
	for _, each := range strings.FieldsFunc(written, func(char rune) bool { return char == ',' }) {
		values = append(values, must(strconv.Atoi(each)))
	}
	if !strings.HasPrefix(text, "SELECT") {
		result, err := to.ExecContext(ctx, text, values...)
		if err == nil {
			answer.Count, _ = result.RowsAffected()
		}
		return err
	}
	rows, err := to.QueryContext(ctx, text, values...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		row := make([]*string, len(must(rows.Columns())))
		targets := make([]any, len(row))
		for index := range row {
			targets[index] = &row[index]
		}
		if err := rows.Scan(targets...); err != nil {
			return err
		}
		answer.Rows = append(answer.Rows, row)
	}
	return rows.Err()
}

func stateOf(err error) string {
	var reported interface{ SQLState() string }
	if errors.As(err, &reported) {
		return reported.SQLState()
	}
	var ofMySQL *mysql.MySQLError
	if errors.As(err, &ofMySQL) {
		return string(ofMySQL.SQLState[:])
	}
	return "error"
}
