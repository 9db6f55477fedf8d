package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/jackc/pgx/v4/pgxpool"
)

const tokenInterval = 5 * time.Millisecond

// A transientStream stores nothing. It sends each message to all replicas with one NOTIFY.
type transientStream struct {
	pool *pgxpool.Pool
	hub  hub
}

func (s *transientStream) generate(ctx context.Context, input struct{ First, Count int64 }) (any, error) {
	start := time.Now()
	for i := int64(0); i < input.Count; i++ {
		time.Sleep(time.Until(start.Add(time.Duration(i+1) * tokenInterval)))
		data := fmt.Sprintf(`{"number":%d,"sentAt":%d}`, input.First+i, time.Now().UnixMicro())
		if _, err := s.pool.Exec(ctx, "SELECT pg_notify('tokens', $1)", data); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (s *transientStream) distribute(payload string) {
	s.hub.broadcast(message{text: "data: " + payload + "\n\n"})
}

func (s *transientStream) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// These messages have no ID, so the client's position precedes all of them.
	s.hub.serve(w, r, func(io.Writer, *http.Request) (int64, error) { return -1, nil })
}
