// The database of one service, on either engine.

package main

import (
	"log"
	"os"
	"strings"
)

type val struct {
	i int64
	s string
}
type row []val

func I(i int64) val { return val{i: i} }

func S(s string) val { return val{s: s} }

// A statement. types has i, t or b for each parameter. one is its text for one row; set is its text for arrays, in which R
// stands for the unnested arrays.
type stmt struct{ types, one, set string }
type result struct {
	rows    []row
	changes int
}
type conn interface {
	queue(st *stmt, rows []row) *result // valid after flush
	flush()
	script(sql string)
}

type db struct {
	conn
	name string
	// The messages of the open transaction, which become one outbox row.
	events []byte
	// The last outbox row that was written, and the last that was relayed.
	seq, to int64
}

func (d *db) all(st *stmt, os []*order, f func(*order) row) *result {
	rows := make([]row, len(os))
	for i, o := range os {
		rows[i] = f(o)
	}
	return d.queue(st, rows)
}

func (d *db) begin() {
	if *port == 0 {
		d.queue(sBeginLite, none)
	} else {
		d.queue(sBegin, none)
		d.queue(sEpoch, none)
	}
}

func (d *db) commit() {
	if len(d.events) > 0 {
		d.seq++
		d.queue(wOutbox, []row{{I(d.seq), S(string(d.events))}})
		d.events = d.events[:0]
	}
	d.queue(sCommit, none)
	d.flush()
}

func (d *db) expect(res *result, rows int) {
	d.flush()
	if len(res.rows) != rows {
		log.Panic(d.name, " rows ", len(res.rows), " not ", rows)
	}
}

func (d *db) changed(res *result, rows int) {
	d.flush()
	if res.changes != rows {
		log.Panic(d.name, " changes ", res.changes, " not ", rows)
	}
}

func open() map[string]*db {
	dbs := map[string]*db{}
	topic, _ = os.Create(*directory + "/topic.log")
	for name, schema := range schemas {
		d := &db{name: name}
		if *port == 0 {
			d.conn = openLite(*directory + "/" + name + ".db")
			d.script(schema)
		} else {
			d.conn = openPG(name)
			d.script("CREATE SCHEMA " + name + "; CREATE TABLE owner (epoch BIGINT); INSERT INTO owner VALUES (1);" +
				strings.NewReplacer("TEXT", `TEXT COLLATE "C"`, "BLOB", "BYTEA", "INTEGER", "BIGINT").Replace(schema))
		}
		dbs[name] = d
	}
	return dbs
}

// Exits unless all databases have the same number of orders.
func audit(dbs map[string]*db) {
	count := func(name, sql string) int64 {
		res := dbs[name].queue(plain(sql), none)
		dbs[name].flush()
		return res.rows[0][0].i
	}
	n := count("orders", "SELECT COUNT(*) FROM orders WHERE status = 'confirmed'")
	if n != count("payment", "SELECT COUNT(*) FROM ledger") || n != count("inventory", "SELECT sold FROM products") ||
		n != count("cart", "SELECT COUNT(*) FROM checkout_lines") || n != count("orders", "SELECT COUNT(*) FROM apus_sagas WHERE phase = 'succeeded'") {
		log.Fatal("the audit failed")
	}
}
