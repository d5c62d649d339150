// A service on SQLite that sends and consumes messages exactly once, with two tables and no library of nemcon.
// docs/use/outbox.md runs it twice, as a shop and as a warehouse: outbox DATABASE ADDRESS
package main

import (
	"crypto/subtle"
	"database/sql"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"os"

	_ "modernc.org/sqlite"
)

const schema = `
CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY AUTOINCREMENT, item TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS parcels (order_id INTEGER NOT NULL, item TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS inbox (id varchar(36) NOT NULL PRIMARY KEY, created_at timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP);
CREATE TABLE IF NOT EXISTS outbox (
  id INTEGER PRIMARY KEY AUTOINCREMENT,
  topic TEXT NOT NULL CHECK (length(topic) BETWEEN 1 AND 256),
  message_key TEXT CHECK (length(message_key) <= 256),
  body TEXT NOT NULL CHECK (json_valid(CAST(body AS TEXT)))
);`

// All events of an order have one topic and one key, so a cancellation never overtakes its order.
type orderEvent struct {
	Kind string `json:"kind"`
	ID   int64  `json:"id"`
	Item string `json:"item"`
}

// changeOrder runs a statement, and sends its event if and only if that statement commits.
func changeOrder(kind, statement string) func(*sql.Tx, *http.Request) (int, error) {
	return func(tx *sql.Tx, request *http.Request) (int, error) {
		event := orderEvent{Kind: kind}
		err := tx.QueryRow(statement+" RETURNING id, item", request.PathValue("value")).Scan(&event.ID, &event.Item)
		if errors.Is(err, sql.ErrNoRows) {
			return http.StatusNotFound, nil
		} else if err != nil {
			return 0, err
		}
		body, err := json.Marshal(event)
		if err != nil {
			return 0, err
		}
		_, err = tx.Exec("INSERT INTO outbox (topic, message_key, body) VALUES ('orders', ?, ?)", event.ID, string(body))
		return http.StatusNoContent, err
	}
}

// handleEvent consumes a message. The inbox lets only its first delivery have an effect.
func handleEvent(tx *sql.Tx, request *http.Request) (int, error) {
	token := os.Getenv("NEMCON_SUBSCRIPTION_TOKEN")
	if token == "" || subtle.ConstantTimeCompare([]byte(request.Header.Get("Nemcon-Token")), []byte(token)) != 1 {
		return http.StatusForbidden, nil
	}
	var event struct{ Data orderEvent }
	if json.NewDecoder(request.Body).Decode(&event) != nil {
		return http.StatusBadRequest, nil
	}
	inserted, err := tx.Exec("INSERT INTO inbox (id) VALUES (?) ON CONFLICT DO NOTHING", request.Header.Get("Webhook-Id"))
	if err != nil {
		return 0, err
	}
	if rows, err := inserted.RowsAffected(); rows == 0 {
		return http.StatusNoContent, err
	}
	switch event.Data.Kind {
	case "placed":
		_, err = tx.Exec("INSERT INTO parcels VALUES (?, ?)", event.Data.ID, event.Data.Item)
	case "cancelled":
		_, err = tx.Exec("DELETE FROM parcels WHERE order_id = ?", event.Data.ID)
	}
	return http.StatusNoContent, err
}

// inTransaction answers only after the commit, since a 2xx tells the sidecar that the message is handled.
func inTransaction(db *sql.DB, work func(*sql.Tx, *http.Request) (int, error)) http.HandlerFunc {
	run := func(request *http.Request) (int, error) {
		tx, err := db.Begin()
		if err != nil {
			return 0, err
		}
		defer tx.Rollback()
		status, err := work(tx, request)
		if err != nil {
			return 0, err
		}
		return status, tx.Commit()
	}
	return func(response http.ResponseWriter, request *http.Request) {
		status, err := run(request)
		if err != nil {
			log.Print(err)
			status = http.StatusInternalServerError
		}
		response.WriteHeader(status)
	}
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: outbox DATABASE HOST:PORT")
	}
	db, err := sql.Open("sqlite", os.Args[1]+"?_txlock=immediate&_pragma=busy_timeout(5000)")
	if err == nil {
		_, err = db.Exec(schema)
	}
	if err != nil {
		log.Fatal(err)
	}
	http.Handle("POST /orders/{value}", inTransaction(db, changeOrder("placed", "INSERT INTO orders (item) VALUES (?)")))
	http.Handle("DELETE /orders/{value}", inTransaction(db, changeOrder("cancelled", "DELETE FROM orders WHERE id = ?")))
	http.Handle("POST /events", inTransaction(db, handleEvent))
	log.Fatal(http.ListenAndServe(os.Args[2], nil))
}
