// A caller by the HTTP API, with transact.go, as a part of the program in gorm.go.
package main

import (
	"context"
	"fmt"
	"net/http"

	"gorm.io/gorm"
)

type Order struct{ ID int }

// call makes the order, and then its sale by a statement. It prints the order's id, or the error.
func call(db *gorm.DB, stockURL, key string) {
	ctx := context.Background()
	request, _ := http.NewRequest("POST", stockURL, nil)
	id, err := TransactValue(ctx, key, func(tx *Tx) (int, error) {
		var order Order
		err := tx.Invite("orders", func(ticket string) error {
			return Joined(db, ticket, func(own *gorm.DB) error { return own.Create(&order).Error })
		})
		if err == nil {
			_, err = tx.Call("stock", request)
		}
		return order.ID, err
	})
	if err == nil {
		err = Transact(ctx, "sale "+key, func(tx *Tx) error {
			_, err := tx.Run("orders", Object{"sql": "INSERT INTO sale (id) VALUES (?)", "parameters": []any{key}})
			return err
		})
	}
	fmt.Print(id, " ", err)
}
