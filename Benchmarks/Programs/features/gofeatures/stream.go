package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v4/pgxpool"
)

const streamSchema = `
CREATE TABLE IF NOT EXISTS ticks (id BIGINT PRIMARY KEY, data JSON NOT NULL);
CREATE TABLE IF NOT EXISTS ticks_head AS SELECT 0::bigint AS id;`

// A stream stores its messages in the order of their commits, and notifies all replicas.
// A client can resume with Last-Event-ID.
type stream struct {
	pool *pgxpool.Pool
	hub  hub
}

func newMessage(id int64, data string) message {
	return message{id, fmt.Sprintf("id: %d\ndata: %s\n\n", id, data)}
}

func (s *stream) publish(ctx context.Context, input stamp) (any, error) {
	_, err := s.pool.Exec(ctx, `
        WITH head AS (UPDATE ticks_head SET id = id + 1 RETURNING id),
            tick AS (INSERT INTO ticks SELECT id, $1 FROM head RETURNING *)
        SELECT pg_notify('ticks', id || ' ' || data) FROM tick`, input)
	return nil, err
}

func (s *stream) distribute(payload string) {
	number, data, _ := strings.Cut(payload, " ")
	id, _ := strconv.ParseInt(number, 10, 64)
	s.hub.broadcast(newMessage(id, data))
}

func (s *stream) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.hub.serve(w, r, s.catchUp) }

// catchUp writes what a resuming client has missed, and returns its position.
func (s *stream) catchUp(w io.Writer, r *http.Request) (int64, error) {
	position, err := strconv.ParseInt(r.Header.Get("Last-Event-ID"), 10, 64)
	if err != nil {
		err := s.pool.QueryRow(r.Context(), "SELECT id FROM ticks_head").Scan(&position)
		fmt.Fprintf(w, "id: %d\n\n", position)
		return position, err
	}
	rows, err := s.pool.Query(r.Context(), "SELECT id, data::text FROM ticks WHERE id > $1 ORDER BY id", position)
	if err != nil {
		return 0, err
	}
	defer rows.Close()
	for rows.Next() {
		var data string
		if err := rows.Scan(&position, &data); err != nil {
			return 0, err
		}
		io.WriteString(w, newMessage(position, data).text)
	}
	return position, rows.Err()
}
