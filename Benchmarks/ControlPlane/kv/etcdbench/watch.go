package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"sort"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

var origin = time.Now()

// stamped is v with a moment in its first 8 bytes, from which watchers measure the latency.
func stamped(v string, at time.Time) string {
	b := []byte(v)
	binary.BigEndian.PutUint64(b, uint64(at.Sub(origin)))
	return string(b)
}

// fanOut watches a key from all watchers while write runs, which returns how many puts it made, and prints what arrived.
// A missing event counts as an error and as late as the whole run; a deletion (an expired lease) is an error too.
func fanOut(cs []*clientv3.Client, k string, write func() int64, options ...clientv3.OpOption) {
	ctx, cancel := context.WithCancel(context.Background())
	options = append(options, clientv3.WithCreatedNotify())
	channels := make([]clientv3.WatchChan, *watchers)
	together(*watchers, func(w int) {
		channels[w] = cs[w%len(cs)].Watch(ctx, k, options...)
		<-channels[w]
	})
	var delivered, deleted, expected int64
	var elapsed time.Duration
	go func() {
		defer cancel()
		start := time.Now()
		expected = write() * int64(*watchers)
		for end := time.Now().Add(20 * time.Second); atomic.LoadInt64(&delivered) < expected && time.Now().Before(end); {
			time.Sleep(10 * time.Millisecond)
		}
		elapsed = time.Since(start)
	}()
	lats := make([][]time.Duration, *watchers)
	together(*watchers, func(w int) {
		for response := range channels[w] {
			for _, event := range response.Events {
				if event.Type == clientv3.EventTypeDelete {
					atomic.AddInt64(&deleted, 1)
					continue
				}
				lats[w] = append(lats[w], time.Since(origin)-time.Duration(binary.BigEndian.Uint64(event.Kv.Value)))
				atomic.AddInt64(&delivered, 1)
			}
		}
	})
	<-ctx.Done()
	var all []time.Duration
	for _, l := range lats {
		all = append(all, l...)
	}
	for int64(len(all)) < expected {
		all = append(all, elapsed)
	}
	sort.Slice(all, func(i, j int) bool { return all[i] < all[j] })
	fmt.Printf("op=%s watchers=%d conns=%d delivered=%.0f events/s p50=%.2fms p99=%.2fms errs=%d total=%d\n", *op, *watchers, len(cs),
		float64(delivered)/elapsed.Seconds(), ms(all[len(all)/2]), ms(all[len(all)*99/100]), expected-delivered+deleted, delivered)
}

// watch: closed-loop writers of one key that all watch.
func watch(cs []*clientv3.Client, v string) {
	for run := 0; run < *runs; run++ {
		k := fmt.Sprintf("watch-%010d", run)
		fanOut(cs, k, func() (puts int64) {
			end := time.Now().Add(*dur)
			together(*writers, func(w int) {
				for time.Now().Before(end) {
					_, err := cs[w%len(cs)].Put(context.Background(), k, stamped(v, time.Now()))
					must(err)
					atomic.AddInt64(&puts, 1)
				}
			})
			return puts
		})
	}
}

// registry: each key has a lease that is kept alive, each watcher a connection to one member. Changes are due at a fixed
// rate, and their latency counts from then.
func registry(cs []*clientv3.Client, v string) {
	ctx := context.Background()
	together(64, func(w int) {
		c := cs[w%len(cs)]
		for i := w; i < *keys; i += 64 {
			lease, err := c.Grant(ctx, 10)
			must(err)
			_, err = c.Put(ctx, key(i), v, clientv3.WithLease(lease.ID))
			must(err)
			answers, err := c.KeepAlive(ctx, lease.ID)
			must(err)
			go func() {
				for range answers {
				}
			}()
		}
	})
	members := strings.Split(*eps, ",")
	own := make([]*clientv3.Client, *watchers)
	for w := range own {
		own[w] = connect(members[w%len(members)])
	}
	fanOut(own, "bench-", func() int64 {
		start, count := time.Now(), int(dur.Seconds()*float64(*changes))
		var puts int64
		together(count, func(i int) {
			due := start.Add(time.Duration(i) * time.Second / time.Duration(*changes))
			time.Sleep(time.Until(due))
			// It fails when the lease has expired, which the watchers count.
			if _, err := cs[i%len(cs)].Put(ctx, key(i%*keys), stamped(v, due), clientv3.WithIgnoreLease()); err == nil {
				atomic.AddInt64(&puts, 1)
			}
		})
		return puts
	}, clientv3.WithPrefix())
}
