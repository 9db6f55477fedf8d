//go:debug httpmuxgo121=0

// The routes of the application in Program, with net/http and pgx.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"log"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v4"
	"github.com/jackc/pgx/v4/pgxpool"
)

const schema = `
CREATE TABLE IF NOT EXISTS items (id BIGINT PRIMARY KEY, shelf BIGINT NOT NULL, title TEXT NOT NULL,
    cents BIGINT NOT NULL, created_at TIMESTAMPTZ NOT NULL);
CREATE INDEX IF NOT EXISTS items_by_shelf ON items (shelf, id);
CREATE TABLE IF NOT EXISTS notes (id UUID PRIMARY KEY, author TEXT NOT NULL, body TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS accounts (id BIGINT PRIMARY KEY, cents BIGINT NOT NULL);
CREATE TABLE IF NOT EXISTS transfers (id UUID PRIMARY KEY, source BIGINT NOT NULL, target BIGINT NOT NULL,
    cents BIGINT NOT NULL);
CREATE TABLE IF NOT EXISTS orders (id UUID PRIMARY KEY, buyer TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS receipts (id UUID NOT NULL);
CREATE TABLE IF NOT EXISTS steps (job BIGINT, name TEXT, result BIGINT NOT NULL, PRIMARY KEY (job, name));`

type problem int

func (p problem) Error() string { return http.StatusText(int(p)) }

type item struct {
	ID        int64     `json:"id"`
	Shelf     int64     `json:"shelf"`
	Title     string    `json:"title"`
	Cents     int64     `json:"cents"`
	CreatedAt time.Time `json:"createdAt"`
}

type stamp struct {
	SentAt int64 `json:"sentAt"`
}

type order struct {
	ID     [16]byte `json:"id"`
	SentAt int64    `json:"sentAt"`
}

type tally struct {
	Count int64 `json:"count"`
	Delay int64 `json:"delay"`
}

type server struct {
	pool  *pgxpool.Pool
	queue *queue
	lock  sync.Mutex
	tally tally
}

func main() {
	address := flag.String("listen", "127.0.0.1:27001", "")
	url := flag.String("database", "", "the URL of PostgreSQL, with pool_max_conns")
	keys := flag.String("keys", "", "the issuer's JWKS file")
	hasMiddleware := flag.Bool("middleware", false, "add a header to every response")
	pricesURL := flag.String("prices", "", "the URL of the process from which the checkout gets its quotes")
	flag.Parse()

	ctx := context.Background()
	pool, err := pgxpool.Connect(ctx, *url)
	check(err)
	_, err = pool.Exec(ctx, schema+queueSchema+streamSchema+accountSchema)
	check(err)
	auth, err := newAuthenticator(*keys)
	check(err)
	members, err := newAccounts(pool)
	check(err)

	s := &server{pool: pool, queue: newQueue(pool)}
	ticks := &stream{pool: pool}
	tokens := &transientStream{pool: pool}
	batches := &batchStore{}
	s.queue.handlers = map[string]func(context.Context, *job) error{
		"nothing": s.doNothing, "steps": s.runSteps, "placed": s.addReceipt,
	}
	go s.queue.run(ctx)
	go listen(ctx, pool.Config().ConnConfig, map[string]func(string){
		"jobs": s.queue.wake, "ticks": ticks.distribute, "tokens": tokens.distribute,
	})

	mux := http.NewServeMux()
	mux.Handle("GET /items/{id}", auth.require(respond(s.item)))
	mux.Handle("GET /read/items/{id}", auth.require(respond(s.item)))
	mux.Handle("GET /items", auth.require(respond(s.list)))
	mux.Handle("POST /notes", auth.require(accept(s.addNote)))
	mux.Handle("POST /transfers", auth.require(accept(s.transfer)))
	mux.Handle("POST /jobs", auth.require(accept(s.enqueue)))
	mux.Handle("POST /workflows", auth.require(accept(s.start)))
	mux.Handle("POST /orders", auth.require(accept(s.place)))
	// The queue keeps no order by key, so these are ordinary events.
	mux.Handle("POST /keyed/orders", auth.require(accept(s.place)))
	mux.Handle("POST /ticks", auth.require(accept(ticks.publish)))
	mux.Handle("GET /ticks", auth.allow(ticks))
	mux.Handle("POST /tokens", auth.require(accept(tokens.generate)))
	mux.Handle("GET /tokens", auth.allow(tokens))
	mux.Handle("POST /quotes", auth.require(accept(quoteFor)))
	mux.Handle("POST /limited/quotes", auth.require(limited(accept(quoteFor))))
	mux.Handle("POST /checkout/quotes", auth.require(checkout(*pricesURL)))
	mux.Handle("POST /totals", auth.require(accept(total)))
	mux.Handle("POST /batches", auth.require(accept(batches.store)))
	mux.Handle("GET /batches/{name}", auth.require(respond(batches.batch)))
	mux.Handle("POST /albums", auth.require(respond(addAlbum)))
	mux.Handle("POST /accounts", accept(members.signUp))
	mux.Handle("POST /auth/login", accept(members.logIn))
	mux.Handle("GET /.well-known/jwks.json", respond(members.publicKeys))
	mux.Handle("GET /tally", respond(s.currentTally))
	mux.Handle("GET /readyz", respond(func(r *http.Request) (any, error) { return nil, pool.Ping(r.Context()) }))

	var handler http.Handler = mux
	if *hasMiddleware {
		handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Cache-Control", "no-store")
			mux.ServeHTTP(w, r)
		})
	}
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	web := http.Server{
		Addr: *address, Handler: handler, Protocols: &protocols,
		ReadHeaderTimeout: 9 * time.Second, IdleTimeout: time.Minute,
	}
	check(web.ListenAndServe())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// listen passes each notification to the receiver of its channel. A real service would connect again instead of ending.
func listen(ctx context.Context, config *pgx.ConnConfig, receivers map[string]func(payload string)) {
	connection, err := pgx.ConnectConfig(ctx, config)
	check(err)
	for channel := range receivers {
		_, err := connection.Exec(ctx, "LISTEN "+channel)
		check(err)
	}
	for {
		notification, err := connection.WaitForNotification(ctx)
		check(err)
		receivers[notification.Channel](notification.Payload)
	}
}

func respond(handle func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		result, err := handle(r)
		var status problem
		switch {
		case errors.As(err, &status):
			http.Error(w, status.Error(), int(status))
		case err != nil:
			log.Print(err)
			w.WriteHeader(http.StatusInternalServerError)
		case result == nil:
			w.WriteHeader(http.StatusNoContent)
		default:
			body, _ := json.Marshal(result)
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Content-Length", strconv.Itoa(len(body)))
			w.Write(body)
		}
	}
}

func accept[Input any](handle func(context.Context, Input) (any, error)) http.HandlerFunc {
	return respond(func(r *http.Request) (any, error) {
		var input Input
		decoder := json.NewDecoder(http.MaxBytesReader(nil, r.Body, 1<<20))
		decoder.DisallowUnknownFields()
		if decoder.Decode(&input) != nil {
			return nil, problem(http.StatusUnprocessableEntity)
		}
		return handle(r.Context(), input)
	})
}

func newID() (id [16]byte) {
	rand.Read(id[:])
	return id
}

func (s *server) item(r *http.Request) (any, error) {
	id, err := strconv.ParseInt(r.PathValue("id"), 10, 64)
	if err != nil {
		return nil, problem(http.StatusBadRequest)
	}
	var i item
	err = s.pool.QueryRow(r.Context(), "SELECT id, shelf, title, cents, created_at FROM items WHERE id = $1", id).
		Scan(&i.ID, &i.Shelf, &i.Title, &i.Cents, &i.CreatedAt)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, problem(http.StatusNotFound)
	}
	return i, err
}

func (s *server) list(r *http.Request) (any, error) {
	query := r.URL.Query()
	shelf, err := strconv.ParseInt(query.Get("shelf"), 10, 64)
	if err != nil {
		return nil, problem(http.StatusBadRequest)
	}
	after, _ := strconv.ParseInt(query.Get("cursor"), 10, 64)
	limit, _ := strconv.Atoi(query.Get("limit"))
	limit = min(max(limit, 1), 100)
	rows, err := s.pool.Query(r.Context(),
		"SELECT id, shelf, title, cents, created_at FROM items WHERE shelf = $1 AND id > $2 ORDER BY id LIMIT $3",
		shelf, after, limit+1)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var page struct {
		Items      []item `json:"items"`
		NextCursor string `json:"nextCursor,omitempty"`
	}
	for rows.Next() {
		var i item
		if err := rows.Scan(&i.ID, &i.Shelf, &i.Title, &i.Cents, &i.CreatedAt); err != nil {
			return nil, err
		}
		page.Items = append(page.Items, i)
	}
	if len(page.Items) > limit {
		page.Items, page.NextCursor = page.Items[:limit], strconv.FormatInt(page.Items[limit-1].ID, 10)
	}
	return page, rows.Err()
}

func (s *server) addNote(ctx context.Context, note struct{ Text string }) (any, error) {
	_, err := s.pool.Exec(ctx, "INSERT INTO notes VALUES ($1, $2, $3)", newID(), user(ctx), note.Text)
	return nil, err
}

func (s *server) transfer(ctx context.Context, t struct{ From, To, Cents int64 }) (any, error) {
	var cents int64
	err := s.pool.BeginFunc(ctx, func(tx pgx.Tx) error {
		row := tx.QueryRow(ctx, "SELECT cents FROM accounts WHERE id = $1 FOR UPDATE", t.From)
		if err := row.Scan(&cents); err != nil {
			return err
		}
		if cents < t.Cents {
			return problem(http.StatusConflict)
		}
		if _, err := tx.Exec(ctx, "UPDATE accounts SET cents = cents - $1 WHERE id = $2", t.Cents, t.From); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, "UPDATE accounts SET cents = cents + $1 WHERE id = $2", t.Cents, t.To); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, "INSERT INTO transfers VALUES ($1, $2, $3, $4)", newID(), t.From, t.To, t.Cents)
		return err
	})
	return map[string]int64{"cents": cents - t.Cents}, err
}

func (s *server) enqueue(ctx context.Context, input struct{ SentAt, Count int64 }) (any, error) {
	stamps := make([]any, min(max(input.Count, 0), 1000))
	for i := range stamps {
		stamps[i] = stamp{input.SentAt}
	}
	return nil, s.pool.BeginFunc(ctx, func(tx pgx.Tx) error { return s.queue.insert(ctx, tx, "nothing", stamps...) })
}

func (s *server) start(ctx context.Context, input stamp) (any, error) {
	return nil, s.pool.BeginFunc(ctx, func(tx pgx.Tx) error { return s.queue.insert(ctx, tx, "steps", input) })
}

// place publishes its event as a job for the one subscriber.
func (s *server) place(ctx context.Context, input stamp) (any, error) {
	placed := order{newID(), input.SentAt}
	return nil, s.pool.BeginFunc(ctx, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "INSERT INTO orders VALUES ($1, $2)", placed.ID, user(ctx)); err != nil {
			return err
		}
		return s.queue.insert(ctx, tx, "placed", placed)
	})
}

func (s *server) doNothing(_ context.Context, j *job) error {
	var input stamp
	err := json.Unmarshal(j.args, &input)
	s.record(input.SentAt)
	return err
}

// addReceipt completes its job in the transaction of its effect, which therefore happens once.
func (s *server) addReceipt(ctx context.Context, j *job) error {
	var placed order
	if err := json.Unmarshal(j.args, &placed); err != nil {
		return err
	}
	return s.queue.completeWith(ctx, j, func(tx pgx.Tx) error {
		s.record(placed.SentAt)
		_, err := tx.Exec(ctx, "INSERT INTO receipts VALUES ($1)", placed.ID)
		return err
	})
}

// runSteps is a job that commits the result of each step before the next begins, and skips those of earlier attempts.
func (s *server) runSteps(ctx context.Context, j *job) error {
	var input stamp
	if err := json.Unmarshal(j.args, &input); err != nil {
		return err
	}
	var result int64
	for _, name := range []string{"first", "second", "third"} {
		if j.attempt > 1 {
			err := s.pool.QueryRow(ctx, "SELECT result FROM steps WHERE job = $1 AND name = $2", j.id, name).
				Scan(&result)
			if err == nil {
				continue
			} else if !errors.Is(err, pgx.ErrNoRows) {
				return err
			}
		}
		if result++; name == "third" {
			s.record(input.SentAt)
		}
		if _, err := s.pool.Exec(ctx, "INSERT INTO steps VALUES ($1, $2, $3)", j.id, name, result); err != nil {
			return err
		}
	}
	return nil
}

func (s *server) record(sentAt int64) {
	now := time.Now().UnixMicro()
	s.lock.Lock()
	defer s.lock.Unlock()
	s.tally = tally{s.tally.Count + 1, now - sentAt}
}

func (s *server) currentTally(*http.Request) (any, error) {
	s.lock.Lock()
	defer s.lock.Unlock()
	return s.tally, nil
}
