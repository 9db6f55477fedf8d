// The server, which audits its databases on SIGTERM.

package main

import (
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"
)

type job struct {
	o    *order
	done chan struct{}
}

// The only writer. It picks the database with the longest queue, runs all waiting work stage by stage, and commits
// once.
type owner struct {
	sync.Mutex
	wake    chan struct{}
	waiting map[*db][]*stage
	counts  map[*db]int
}

func (w *owner) loop() {
	for range w.wake {
		for {
			w.Lock()
			var d *db
			for other, n := range w.counts {
				if n > w.counts[d] {
					d = other
				}
			}
			if d == nil {
				w.Unlock()
				break
			}
			stages, writes := w.waiting[d], false
			jobs := make([][]job, len(stages))
			for i, s := range stages {
				jobs[i], s.waiting, writes = s.waiting, nil, writes || s.writes
			}
			w.waiting[d], w.counts[d] = nil, 0
			w.Unlock()
			if writes {
				d.begin()
			}
			for i, s := range stages {
				os := make([]*order, len(jobs[i]))
				for k, j := range jobs[i] {
					os[k] = j.o
				}
				s.body(d, os)
			}
			if writes {
				d.commit()
			}
			for _, list := range jobs {
				for _, j := range list {
					j.done <- struct{}{}
				}
			}
		}
	}
}

// The Shop's routes for a buyer, with a goroutine for each request and each saga.
func serve(dbs map[string]*db) {
	w := &owner{wake: make(chan struct{}, 1), waiting: map[*db][]*stage{}, counts: map[*db]int{}}
	go w.loop()
	through := func(stages []*stage, o *order) {
		done := make(chan struct{}, 1)
		for _, s := range stages {
			d := dbs[s.db]
			w.Lock()
			if len(s.waiting) == 0 {
				w.waiting[d] = append(w.waiting[d], s)
			}
			s.waiting = append(s.waiting, job{o, done})
			w.counts[d]++
			w.Unlock()
			select {
			case w.wake <- struct{}{}:
			default:
			}
			<-done
		}
	}
	var stopping sync.Mutex
	go func() {
		for range time.Tick(250 * time.Millisecond) {
			stopping.Lock()
			through([]*stage{relay}, &order{})
			stopping.Unlock()
		}
	}()
	var tokens, open sync.Map
	var running sync.WaitGroup
	type line struct {
		ProductID string `json:"product_id"`
		Name      string `json:"name"`
		UnitPrice int64  `json:"unit_price"`
		Quantity  int64  `json:"quantity"`
		Total     int64  `json:"total"`
	}
	type step struct {
		Name      string `json:"name"`
		Phase     string `json:"phase"`
		Attempts  int    `json:"attempts"`
		Undo      int    `json:"undo_attempts"`
		StartedAt string `json:"started_at"`
		EndedAt   string `json:"ended_at"`
	}
	type view struct {
		ID        string `json:"id,omitempty"`
		Status    string `json:"status,omitempty"`
		Total     int64  `json:"total"`
		Currency  string `json:"currency"`
		Lines     []line `json:"lines"`
		CreatedAt string `json:"created_at,omitempty"`
		Steps     []step `json:"steps,omitempty"`
	}
	stamp := func(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }
	handler := func(out http.ResponseWriter, r *http.Request) {
		var body struct {
			ProductID  string `json:"product_id"`
			Quantity   int64  `json:"quantity"`
			CardNumber string `json:"card_number"`
		}
		if r.Method == "POST" {
			text, _ := io.ReadAll(r.Body)
			json.Unmarshal(text, &body)
		}
		respond := func(status int, v any) {
			text, _ := json.Marshal(v)
			out.Header().Set("Content-Type", "application/json")
			out.WriteHeader(status)
			out.Write(text)
		}
		shown := func(o *order, status string) view {
			return view{o.id, status, o.price, "EUR", []line{{product, "Sky notebook", o.price, 1, o.price}}, stamp(o.at), nil}
		}
		user, _ := tokens.Load(r.Header.Get("Authorization"))
		switch path := r.URL.Path; {
		case path == "/cart":
			o := &order{user: user.(string)}
			through(cart, o)
			respond(200, shown(o, ""))
		case path == "/orders":
			o := &order{user: user.(string), key: r.Header.Get("Idempotency-Key"), ended: make(chan struct{})}
			through(place, o)
			open.Store(o.id, o)
			running.Add(1)
			go func() { through(saga, o); close(o.ended); running.Done() }()
			respond(201, shown(o, "pending"))
		case strings.HasPrefix(path, "/orders/"):
			found, _ := open.LoadAndDelete(path[8:])
			o := found.(*order)
			<-o.ended
			v := shown(o, "confirmed")
			for _, name := range []string{"create", "reserve", "charge", "confirm"} {
				v.Steps = append(v.Steps, step{name, "succeeded", 1, 0, stamp(o.at), stamp(now())})
			}
			respond(200, v)
		case path == "/users":
			respond(201, struct{}{})
		case path == "/auth/login":
			token := strings.Repeat(ulid(), 18)
			tokens.Store("Bearer "+token, ulid())
			respond(200, map[string]string{"access_token": token})
		}
	}
	go func() { log.Fatal(http.ListenAndServe(*listen, http.HandlerFunc(handler))) }()
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	<-stop
	running.Wait()
	stopping.Lock()
	audit(dbs)
}
