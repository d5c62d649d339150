// GORM as a service: see test/orm/service.ts. The recipes are files beside it, and the caller is in caller.go.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"
)

type Sale struct{ ID string }

func (Sale) TableName() string { return "sale" }

type Account struct{ ID, Balance int }

func (Account) TableName() string { return "account" }

func withdraw(db *gorm.DB, request *http.Request, id int) error {
	var account Account
	return Joined(db, request.Header.Get("Nemcon-Ticket"), func(tx *gorm.DB) error {
		if err := tx.Clauses(clause.Locking{Strength: "UPDATE"}).First(&account, id).Error; err != nil {
			return err
		}
		account.Balance--
		return tx.Save(&account).Error
	})
}

// serve prints its port, and sells an item in each request.
func serve(db *gorm.DB) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	fmt.Println(listener.Addr().(*net.TCPAddr).Port)
	panic(http.Serve(listener, Handle(db, func(tx *gorm.DB, _ http.ResponseWriter, _ *http.Request) error {
		return tx.Create(&Sale{ID: "a"}).Error
	})))
}

func main() {
	db, err := gorm.Open(postgres.Open(os.Args[1]), &gorm.Config{Logger: logger.Discard})
	if err != nil {
		panic(err)
	}
	if len(os.Args) == 3 {
		serve(db)
	}
	if len(os.Args) > 3 {
		call(db, os.Args[2], os.Args[3])
		return
	}
	var fault string
	db.Callback().Create().After("gorm:create").Register("fault", func(tx *gorm.DB) {
		if fault == "throw" {
			tx.AddError(errors.New("sold out"))
		}
		if fault == "swallow" {
			tx.Session(&gorm.Session{NewDB: true}).Exec("SELECT 1 / 0")
		}
	})
	db.Callback().Raw().After("gorm:raw").Register("late", func(tx *gorm.DB) {
		if fault == "late" && strings.Contains(tx.Statement.SQL.String(), "PREPARE") {
			tx.AddError(tx.Session(&gorm.Session{NewDB: true}).Create(&Sale{ID: "late"}).Error)
		}
	})
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fields := strings.Split(lines.Text(), "\t")
		fault = fields[3]
		switch ticket, sale := fields[1], (Sale{ID: fields[2]}); fault {
		case "withdraw":
			err = withdraw(db, &http.Request{Header: http.Header{"Nemcon-Ticket": {ticket}}}, 1)
		case "take back":
			err = Joined(db, ticket, func(tx *gorm.DB) error { return tx.Delete(&sale).Error })
		default:
			err = Joined(db, ticket, func(tx *gorm.DB) error { return tx.Create(&sale).Error })
		}
		if err != nil {
			fmt.Printf("%q\n", err)
		} else {
			fmt.Println("ok")
		}
	}
}
