// GORM as a service: see test/orm/service.ts.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

// PAGE: func Joined

type Sale struct{ ID string }

func (Sale) TableName() string { return "sale" }

func handle(db *gorm.DB, request *http.Request, id string) error {
	// PAGE: err := Joined
	return err
}

func main() {
	db, err := gorm.Open(postgres.Open(os.Args[1]), &gorm.Config{Logger: logger.Discard})
	if err != nil {
		panic(err)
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
		if err := handle(db, &http.Request{Header: http.Header{"Nemcon-Ticket": {fields[1]}}}, fields[2]); err != nil {
			fmt.Printf("%q\n", err)
		} else {
			fmt.Println("ok")
		}
	}
}
