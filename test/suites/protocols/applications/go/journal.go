package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// A journal is an append-only file with one JSON record on each line.
type journal struct {
	file *os.File
}

// openJournal opens or creates the journal, and passes its records to apply in order.
func openJournal(directory string, apply func(record)) (*journal, error) {
	file, err := os.OpenFile(filepath.Join(directory, "journal.jsonl"), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	j := &journal{file}
	if err := errors.Join(j.replay(apply), syncDirectory(directory)); err != nil {
		file.Close()
		return nil, err
	}
	return j, nil
}

func (j *journal) replay(apply func(record)) error {
	content, err := io.ReadAll(j.file)
	if err != nil {
		return err
	}
	// A crash can leave an incomplete last line. Its request was never answered, so it is dropped.
	end := bytes.LastIndexByte(content, '\n') + 1
	for line := range bytes.Lines(content[:end]) {
		var r record
		if err := json.Unmarshal(line, &r); err != nil {
			return fmt.Errorf("%s is damaged: %w", j.file.Name(), err)
		}
		apply(r)
	}
	if err := j.file.Truncate(int64(end)); err != nil {
		return err
	}
	// The previous process may have died between writing its last record and syncing it.
	return j.file.Sync()
}

// append returns once the record is on disk.
func (j *journal) append(r record) error {
	if err := json.NewEncoder(j.file).Encode(r); err != nil {
		return err
	}
	return j.file.Sync()
}

// syncDirectory makes the name of a newly created file durable.
func syncDirectory(path string) error {
	directory, err := os.Open(path)
	if err != nil {
		return err
	}
	defer directory.Close()
	return directory.Sync()
}
