// usage: wallet HOST:PORT POSTGRES_URL
package main

import (
	"database/sql"
	"encoding/json"
	"github.com/lib/pq"
	"net/http"
	"os"
)

const pay = `WITH barrier AS (INSERT INTO apus_barrier AS b (gid, branch_id, first_op, last_op, at_ms) VALUES ($1, $2, $3, $3, extract(epoch FROM now()) * 1000)
	ON CONFLICT (gid, branch_id) DO UPDATE SET last_op = $3, at_ms = excluded.at_ms
	WHERE b.last_op IN ('action', 'try') AND $3 NOT IN ('action', 'try') RETURNING first_op IN ('action', 'try') AS works)
	UPDATE pool SET free = free + $4, held = held + $5 FROM barrier WHERE works`

var moves = map[string][]int{"action": {-1, 0}, "compensate": {1, 0}, "try": {-1, 1}, "confirm": {0, -1}, "cancel": {1, -1}}

func main() {
	db, err := sql.Open("postgres", os.Args[2])
	if err != nil {
		panic(err)
	}
	panic(http.ListenAndServe(os.Args[1], http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body struct{ Amount int }
		gid, branch, op := r.URL.Query().Get("gid"), r.URL.Query().Get("branch_id"), r.URL.Query().Get("op")
		if gid == "" || branch == "" || moves[op] == nil {
			http.Error(w, "needs gid, branch_id and op", 400)
		} else if (json.NewDecoder(r.Body).Decode(&body) != nil || body.Amount <= 0) && (op == "action" || op == "try") {
			http.Error(w, "needs a positive amount", 409)
		} else if _, err := db.Exec(pay, gid, branch, op, moves[op][0]*body.Amount, moves[op][1]*body.Amount); err == nil {
			w.WriteHeader(200)
		} else if failure, ok := err.(*pq.Error); ok && failure.Code.Name() == "check_violation" {
			http.Error(w, "not enough money", 409)
		} else {
			http.Error(w, err.Error(), 500)
		}
	})))
}
