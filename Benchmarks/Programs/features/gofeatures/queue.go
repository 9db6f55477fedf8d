package main

import (
	"context"
	"encoding/json"
	"log"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v4"
	"github.com/jackc/pgx/v4/pgxpool"
)

const queueSchema = `
CREATE TABLE IF NOT EXISTS jobs (id BIGSERIAL PRIMARY KEY, kind TEXT NOT NULL, args JSONB NOT NULL,
    state TEXT NOT NULL DEFAULT 'available', attempt INT NOT NULL DEFAULT 0,
    created_at TIMESTAMPTZ NOT NULL DEFAULT now(), scheduled_at TIMESTAMPTZ NOT NULL DEFAULT now(),
    attempted_at TIMESTAMPTZ, finalized_at TIMESTAMPTZ, error TEXT);
CREATE INDEX IF NOT EXISTS jobs_by_state ON jobs (state, scheduled_at, id);
CREATE INDEX IF NOT EXISTS jobs_by_end ON jobs (finalized_at) WHERE finalized_at IS NOT NULL;`

const (
	workers = 64 // as many as Apus has
	// NOTIFY serializes commits, so inserts send at most one in this time, and the fetcher polls again after it.
	notifyInterval   = 10 * time.Millisecond
	pollInterval     = time.Second
	completeInterval = 50 * time.Millisecond
	completeBatch    = 5000
	jobTimeout       = time.Minute
)

type job struct {
	id          int64
	kind        string
	args        []byte
	attempt     int32
	isCompleted bool
}

// A queue claims jobs for all free workers with one statement, and completes them in batches.
// Ended jobs stay in the table.
type queue struct {
	pool       *pgxpool.Pool
	handlers   map[string]func(context.Context, *job) error
	wakeUps    chan struct{}
	completed  chan int64
	notifiedAt atomic.Int64
}

func newQueue(pool *pgxpool.Pool) *queue {
	return &queue{pool: pool, wakeUps: make(chan struct{}, 1), completed: make(chan int64, 2*completeBatch)}
}

func (q *queue) insert(ctx context.Context, tx pgx.Tx, kind string, args ...any) error {
	texts := make([]string, len(args))
	for i, value := range args {
		text, err := json.Marshal(value)
		if err != nil {
			return err
		}
		texts[i] = string(text)
	}
	const insertion = "INSERT INTO jobs (kind, args) SELECT $1, unnest($2::text[])::jsonb"
	if _, err := tx.Exec(ctx, insertion, kind, texts); err != nil {
		return err
	}
	now, last := time.Now().UnixNano(), q.notifiedAt.Load()
	if now-last < int64(notifyInterval) || !q.notifiedAt.CompareAndSwap(last, now) {
		return nil
	}
	_, err := tx.Exec(ctx, "NOTIFY jobs")
	return err
}

func (q *queue) wake(string) {
	select {
	case q.wakeUps <- struct{}{}:
	default:
	}
}

func (q *queue) run(ctx context.Context) {
	go q.complete(ctx)
	go q.rescue(ctx)
	freed := make(chan struct{}, workers)
	free, pause := workers, pollInterval
	for {
		free = awaitWorkers(free, freed)
		jobs, err := q.fetch(ctx, free)
		if err != nil {
			log.Print(err)
		}
		for _, j := range jobs {
			go func(j *job) {
				q.work(ctx, j)
				freed <- struct{}{}
			}(j)
		}
		if free -= len(jobs); len(jobs) > 0 {
			pause = notifyInterval
		}
		if free == 0 {
			continue
		}
		select {
		case <-q.wakeUps:
		case <-time.After(pause):
			pause = min(2*pause, pollInterval)
		}
	}
}

// awaitWorkers waits for one free worker, and briefly for half of them, so that short jobs are not fetched one by one.
func awaitWorkers(free int, freed chan struct{}) int {
	if free == 0 {
		<-freed
		free++
	}
	for timeout := time.After(5 * time.Millisecond); free < workers/2 || len(freed) > 0; free++ {
		select {
		case <-freed:
		case <-timeout:
			return free
		}
	}
	return free
}

func (q *queue) fetch(ctx context.Context, limit int) (jobs []*job, err error) {
	rows, err := q.pool.Query(ctx, `
        UPDATE jobs SET state = 'running', attempt = attempt + 1, attempted_at = now() WHERE id = ANY(ARRAY(
            SELECT id FROM jobs WHERE state = 'available' AND scheduled_at <= now()
            ORDER BY scheduled_at, id LIMIT $1 FOR UPDATE SKIP LOCKED))
        RETURNING id, kind, args, attempt`, limit)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		j := new(job)
		if err := rows.Scan(&j.id, &j.kind, &j.args, &j.attempt); err != nil {
			return nil, err
		}
		jobs = append(jobs, j)
	}
	return jobs, rows.Err()
}

func (q *queue) work(ctx context.Context, j *job) {
	limited, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	if failure := q.handlers[j.kind](limited, j); failure != nil {
		_, err := q.pool.Exec(ctx, `
            UPDATE jobs SET state = CASE WHEN attempt < 10 THEN 'available' ELSE 'discarded' END, error = $2,
                scheduled_at = now() + 2 ^ attempt * interval '1 second'
            WHERE id = $1 AND state = 'running'`, j.id, failure.Error())
		log.Print(failure, err)
	} else if !j.isCompleted {
		q.completed <- j.id
	}
}

// completeWith commits the effect and the end of the job together, unless another attempt has taken the job.
func (q *queue) completeWith(ctx context.Context, j *job, effect func(pgx.Tx) error) error {
	j.isCompleted = true
	return q.pool.BeginFunc(ctx, func(tx pgx.Tx) error {
		const completion = "UPDATE jobs SET state = 'completed', finalized_at = now() WHERE id = $1 AND attempt = $2"
		tag, err := tx.Exec(ctx, completion, j.id, j.attempt)
		if err != nil || tag.RowsAffected() == 0 {
			return err
		}
		return effect(tx)
	})
}

func (q *queue) complete(ctx context.Context) {
	for id := range q.completed {
		if len(q.completed) < completeBatch {
			time.Sleep(completeInterval)
		}
		ids := []int64{id}
		for len(ids) < completeBatch && len(q.completed) > 0 {
			ids = append(ids, <-q.completed)
		}
		// After a failure, the jobs are rescued and run again.
		const completion = "UPDATE jobs SET state = 'completed', finalized_at = now() WHERE id = ANY($1)"
		if _, err := q.pool.Exec(ctx, completion, ids); err != nil {
			log.Print(err)
		}
	}
}

func (q *queue) rescue(ctx context.Context) {
	for range time.Tick(30 * time.Second) {
		_, err := q.pool.Exec(ctx, `
            UPDATE jobs SET state = 'available' WHERE state = 'running' AND attempted_at < now() - interval '2 minutes';
            DELETE FROM jobs WHERE finalized_at < now() - interval '7 days'`)
		if err != nil {
			log.Print(err)
		}
	}
}
