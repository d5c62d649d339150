// C: books an order with GORM. It has no connection to nemcon.
package main

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

func main() {
	db, err := gorm.Open(postgres.Open(os.Getenv("DATABASE")), &gorm.Config{Logger: logger.Discard, DisableAutomaticPing: true})
	if err != nil {
		panic(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:"+os.Getenv("PORT"))
	if err != nil {
		panic(err)
	}
	fmt.Println("ready")
	panic(http.Serve(listener, http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		order, _ := strconv.Atoi(request.URL.Path[1:])
		err := db.Transaction(func(tx *gorm.DB) error {
			var last string
			if err := tx.Raw("SELECT nemcon.join(?)", request.Header.Get("Nemcon-Ticket")).Scan(&last).Error; err != nil {
				return err
			}
			if err := tx.Table("entry").Create(map[string]any{"id": order}).Error; err != nil {
				return err
			}
			return tx.Exec(last).Error
		})
		if err != nil {
			response.WriteHeader(http.StatusInternalServerError)
		}
	})))
}
