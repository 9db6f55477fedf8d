package main

import (
	"io"
	"net/http"
	"sync"
)

type message struct {
	id   int64
	text string
}

// A hub passes the messages of a stream to its clients in this process.
type hub struct {
	lock    sync.Mutex
	clients map[chan message]bool
}

// broadcast disconnects the clients that are too slow.
func (h *hub) broadcast(next message) {
	h.lock.Lock()
	defer h.lock.Unlock()
	for inbox := range h.clients {
		select {
		case inbox <- next:
		default:
			delete(h.clients, inbox)
			close(inbox)
		}
	}
}

// serve sends a client the messages after the position that `catchUp` returns.
func (h *hub) serve(w http.ResponseWriter, r *http.Request, catchUp func(io.Writer, *http.Request) (int64, error)) {
	inbox := make(chan message, 64)
	h.lock.Lock()
	if h.clients == nil {
		h.clients = map[chan message]bool{}
	}
	h.clients[inbox] = true
	h.lock.Unlock()
	defer func() {
		h.lock.Lock()
		defer h.lock.Unlock()
		delete(h.clients, inbox)
	}()

	w.Header().Set("Content-Type", "text/event-stream")
	position, err := catchUp(w, r)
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
