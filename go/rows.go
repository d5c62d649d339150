package nemcon

import (
	"cmp"
	"database/sql"
	"database/sql/driver"
	"io"
	"reflect"
)

// counts is a copy of a result. The original would wait for its connection, which another request may use by then.
type counts struct {
	id, rows       int64
	idErr, rowsErr error
}

func countsOf(result sql.Result, err error) (driver.Result, error) {
	if err != nil {
		return nil, err
	}
	var copied counts
	copied.id, copied.idErr = result.LastInsertId()
	copied.rows, copied.rowsErr = result.RowsAffected()
	return copied, nil
}

func (c counts) LastInsertId() (int64, error) { return c.id, c.idErr }
func (c counts) RowsAffected() (int64, error) { return c.rows, c.rowsErr }

// columns passes on what the real driver knows of a result's columns.
type columns []*sql.ColumnType

func (c columns) Columns() []string {
	names := make([]string, len(c))
	for index, each := range c {
		names[index] = each.Name()
	}
	return names
}

func (c columns) ColumnTypeDatabaseTypeName(index int) string { return c[index].DatabaseTypeName() }
func (c columns) ColumnTypeLength(index int) (int64, bool)    { return c[index].Length() }
func (c columns) ColumnTypeNullable(index int) (bool, bool)   { return c[index].Nullable() }
func (c columns) ColumnTypeScanType(index int) reflect.Type   { return c[index].ScanType() }

func (c columns) ColumnTypePrecisionScale(index int) (int64, int64, bool) {
	return c[index].DecimalSize()
}

// streamedRows hands on the rows of the pool one by one.
type streamedRows struct {
	columns
	real    *sql.Rows
	values  []any
	targets []any // Pointers to values.
	// isAtNextSet says that real has moved on, which is the only way to learn whether a further result follows.
	isAtNextSet bool
}

func streamRows(real *sql.Rows, err error) (*streamedRows, error) {
	if err != nil {
		return nil, err
	}
	rows := &streamedRows{real: real}
	if err := rows.readColumns(); err != nil {
		_ = real.Close()
		return nil, err
	}
	return rows, nil
}

func (r *streamedRows) readColumns() (err error) {
	r.columns, err = r.real.ColumnTypes()
	r.values, r.targets = make([]any, len(r.columns)), make([]any, len(r.columns))
	for index := range r.values {
		r.targets[index] = &r.values[index]
	}
	return err
}

func (r *streamedRows) Next(row []driver.Value) error {
	if r.isAtNextSet || !r.real.Next() {
		return cmp.Or(r.real.Err(), io.EOF)
	}
	if err := r.real.Scan(r.targets...); err != nil {
		return err
	}
	for index, value := range r.values {
		row[index] = value
	}
	return nil
}

func (r *streamedRows) HasNextResultSet() bool {
	r.isAtNextSet = r.isAtNextSet || r.real.NextResultSet()
	return r.isAtNextSet || r.real.Err() != nil
}

func (r *streamedRows) NextResultSet() error {
	if !r.HasNextResultSet() || !r.isAtNextSet {
		return cmp.Or(r.real.Err(), io.EOF)
	}
	r.isAtNextSet = false
	return r.readColumns()
}

func (r *streamedRows) Close() error { return r.real.Close() }

// heldRows has all rows of a statement in a part, whose one connection must be free for the request's next statement.
type heldRows struct {
	columns
	rows [][]driver.Value
	next *heldRows // The result of the next statement in the same text.
}

func holdRows(real *sql.Rows, err error) (*heldRows, error) {
	stream, err := streamRows(real, err)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	return readResults(stream)
}

func readResults(stream *streamedRows) (held *heldRows, err error) {
	held = &heldRows{columns: stream.columns}
	for {
		row := make([]driver.Value, len(held.columns))
		if err = stream.Next(row); err != nil {
			break
		}
		held.rows = append(held.rows, row)
	}
	if err != io.EOF {
		return nil, err
	}
	if err = stream.NextResultSet(); err == io.EOF {
		return held, nil
	}
	if err == nil {
		held.next, err = readResults(stream)
	}
	return held, err
}

func (r *heldRows) Next(row []driver.Value) error {
	if len(r.rows) == 0 {
		return io.EOF
	}
	copy(row, r.rows[0])
	r.rows = r.rows[1:]
	return nil
}

func (r *heldRows) HasNextResultSet() bool { return r.next != nil }

func (r *heldRows) NextResultSet() error {
	if r.next == nil {
		return io.EOF
	}
	*r = *r.next
	return nil
}

func (r *heldRows) Close() error { return nil }
