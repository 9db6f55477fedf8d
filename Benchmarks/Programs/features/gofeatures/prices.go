package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// This must match the rate of LimitedPrices.
const permitsPerSecond = 1_000_000

type cartLine struct {
	SKU      string  `json:"sku"`
	Title    string  `json:"title"`
	Quantity int64   `json:"quantity"`
	Cents    int64   `json:"cents"`
	Discount float64 `json:"discount"`
	IsGift   bool    `json:"isGift"`
}

type quote struct {
	SKU        string `json:"sku"`
	Title      string `json:"title"`
	TotalCents int64  `json:"totalCents"`
	Currency   string `json:"currency"`
	IsGift     bool   `json:"isGift"`
}

func quoteFor(_ context.Context, line cartLine) (any, error) {
	total := math.Round(float64(line.Quantity*line.Cents) * (1 - line.Discount))
	return quote{line.SKU, line.Title, int64(total), "EUR", line.IsGift}, nil
}

// limited gives each user a token bucket in the memory of this process.
func limited(next http.Handler) http.HandlerFunc {
	var lock sync.Mutex
	buckets := map[string]*rate.Limiter{}
	return func(w http.ResponseWriter, r *http.Request) {
		name := user(r.Context())
		lock.Lock()
		bucket := buckets[name]
		if bucket == nil {
			bucket = rate.NewLimiter(permitsPerSecond, permitsPerSecond)
			buckets[name] = bucket
		}
		lock.Unlock()
		if !bucket.Allow() {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		next.ServeHTTP(w, r)
	}
}

// checkout gets each quote from another process, which checks the caller's token again.
func checkout(pricesURL string) http.HandlerFunc {
	// The default keeps only two idle connections.
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 256}, Timeout: 10 * time.Second}
	return func(w http.ResponseWriter, r *http.Request) {
		accept(func(ctx context.Context, line cartLine) (any, error) {
			body, _ := json.Marshal(line)
			request, err := http.NewRequestWithContext(ctx, "POST", pricesURL+"/quotes", bytes.NewReader(body))
			if err != nil {
				return nil, err
			}
			request.Header.Set("Authorization", r.Header.Get("Authorization"))
			request.Header.Set("Content-Type", "application/json")
			response, err := client.Do(request)
			if err != nil {
				return nil, err
			}
			defer response.Body.Close()
			// A connection is kept only if its response is read to the end.
			if body, err = io.ReadAll(response.Body); err != nil {
				return nil, err
			}
			if response.StatusCode != http.StatusOK {
				return nil, fmt.Errorf("the prices have responded with %s", response.Status)
			}
			var result quote
			err = json.Unmarshal(body, &result)
			return result, err
		})(w, r)
	}
}
