// A service on SQLite that sends and consumes messages exactly once, with two tables and no library of nemcon.
// docs/use/sidecar.md runs it twice, as a shop and as a warehouse: outbox DATABASE ADDRESS
package main

import (
	"crypto/subtle"
	"database/sql"
	"encoding/json"
	"log"
	"net/http"
	"os"

	_ "modernc.org/sqlite"
)

const schema = `
CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, item TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS parcels (order_id INTEGER NOT NULL, item TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, received TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP);
CREATE TABLE IF NOT EXISTS outbox (
  id INTEGER PRIMARY KEY AUTOINCREMENT,
  topic TEXT NOT NULL CHECK (length(topic) BETWEEN 1 AND 256),
  message_key TEXT CHECK (length(message_key) <= 256),
  body TEXT NOT NULL CHECK (json_valid(CAST(body AS TEXT)))
);`

type order struct {
	ID   int64  `json:"id"`
	Item string `json:"item"`
}

// placeOrder sends a message if and only if its order commits.
func placeOrder(tx *sql.Tx, request *http.Request) (int, error) {
	placed := order{Item: request.PathValue("item")}
	if err := tx.QueryRow("INSERT INTO orders (item) VALUES (?) RETURNING id", placed.Item).Scan(&placed.ID); err != nil {
		return 0, err
	}
	body, err := json.Marshal(placed)
	if err != nil {
		return 0, err
	}
	_, err = tx.Exec("INSERT INTO outbox (topic, message_key, body) VALUES ('placed', ?, ?)", placed.Item, string(body))
	return http.StatusCreated, err
}

// packParcel handles a message. The inbox lets only its first delivery have an effect.
func packParcel(tx *sql.Tx, request *http.Request) (int, error) {
	token := os.Getenv("NEMCON_SUBSCRIPTION_TOKEN")
	if token == "" || subtle.ConstantTimeCompare([]byte(request.Header.Get("Nemcon-Token")), []byte(token)) != 1 {
		return http.StatusForbidden, nil
	}
	var event struct{ Data order }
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
	_, err = tx.Exec("INSERT INTO parcels VALUES (?, ?)", event.Data.ID, event.Data.Item)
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
	http.Handle("POST /orders/{item}", inTransaction(db, placeOrder))
	http.Handle("POST /events", inTransaction(db, packParcel))
	log.Fatal(http.ListenAndServe(os.Args[2], nil))
}
