package main

import (
	"context"
	"net/http"
	"sync"

	"../shipments"
)

// A batchStore keeps large JSON documents in memory, so that no database takes part.
type batchStore struct{ byName sync.Map }

func total(_ context.Context, batch shipments.Batch) (any, error) { return batch.Totals(), nil }

func (s *batchStore) store(_ context.Context, batch shipments.Batch) (any, error) {
	s.byName.Store(batch.Name, batch)
	return nil, nil
}

func (s *batchStore) batch(r *http.Request) (any, error) {
	batch, ok := s.byName.Load(r.PathValue("name"))
	if !ok {
		return nil, problem(http.StatusNotFound)
	}
	return batch, nil
}
