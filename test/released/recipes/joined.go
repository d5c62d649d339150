package main

import "gorm.io/gorm"

// Joined runs work in the transaction of a ticket, or without a ticket in an ordinary one.
// Read a row that work saves with clause.Locking{Strength: "UPDATE"}, or Save overwrites another request's change.
func Joined(db *gorm.DB, ticket string, work func(tx *gorm.DB) error) error {
	return db.Transaction(func(tx *gorm.DB) error {
		var last string
		if err := tx.Raw("SELECT nemcon.join_checked(NULLIF(?, ''))", ticket).Scan(&last).Error; err != nil {
			return err
		}
		if err := work(tx); err != nil {
			return err
		}
		return tx.Exec(last).Error
	})
}
