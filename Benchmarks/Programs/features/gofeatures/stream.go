package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/jackc/pgx/v4/pgxpool"
)

const streamSchema = `
CREATE TABLE IF NOT EXISTS ticks (id BIGINT PRIMARY KEY, data JSON NOT NULL);
CREATE TABLE IF NOT EXISTS ticks_head AS SELECT 0::bigint AS id;`

type message struct {
	id   int64
	text string
}

// A stream stores its messages in the order of their commits, and notifies all replicas.
// A client can resume with Last-Event-ID.
type stream struct {
	pool    *pgxpool.Pool
	lock    sync.Mutex
	clients map[chan message]bool
}

func newStream(pool *pgxpool.Pool) *stream {
	return &stream{pool: pool, clients: map[chan message]bool{}}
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

// distribute disconnects the clients that are too slow.
func (s *stream) distribute(payload string) {
	number, data, _ := strings.Cut(payload, " ")
	id, _ := strconv.ParseInt(number, 10, 64)
	next := newMessage(id, data)
	s.lock.Lock()
	defer s.lock.Unlock()
	for inbox := range s.clients {
		select {
		case inbox <- next:
		default:
			delete(s.clients, inbox)
			close(inbox)
		}
	}
}

func (s *stream) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	inbox := make(chan message, 64)
	s.lock.Lock()
	s.clients[inbox] = true
	s.lock.Unlock()
	defer func() {
		s.lock.Lock()
		defer s.lock.Unlock()
		delete(s.clients, inbox)
	}()

	w.Header().Set("Content-Type", "text/event-stream")
	position, err := s.catchUp(w, r)
	for err == nil {
		w.(http.Flusher).Flush()
		select {
		case <-r.Context().Done():
			return
		case next, isOpen := <-inbox:
			if !isOpen {
				return
			}
			if next.id > position {
				_, err = io.WriteString(w, next.text)
			}
		}
	}
}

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
