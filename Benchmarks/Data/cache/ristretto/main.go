// The hits of Benchmarks/Data/cache/Program with ristretto: ristretto plain|expiring|mixed THREADS COUNT.
package main

import (
	"fmt"
	"math"
	"math/rand"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/dgraph-io/ristretto"
)

const keyCount = 1 << 14

func main() {
	kind := os.Args[1]
	threads, _ := strconv.Atoi(os.Args[2])
	count, _ := strconv.Atoi(os.Args[3])
	cache, err := ristretto.NewCache(&ristretto.Config{NumCounters: 20 * keyCount, MaxCost: 1 << 30, BufferItems: 64})
	if err != nil {
		panic(err)
	}
	var ttl time.Duration
	if kind == "expiring" {
		ttl = time.Hour
	}
	// Its writes take effect later, or not at all.
	for missing := true; missing; time.Sleep(20 * time.Millisecond) {
		missing = false
		for key := 0; key < keyCount; key++ {
			if _, found := cache.Get(key); !found {
				missing = true
				cache.SetWithTTL(key, key, 1, ttl)
			}
		}
	}
	// Boxed beforehand, so that a read allocates nothing.
	keys := make([]interface{}, 1<<16)
	for index := range keys {
		keys[index] = int(math.Pow(keyCount, rand.Float64())) - 1
	}
	isMixed := kind == "mixed"
	var done sync.WaitGroup
	began := time.Now()
	for thread := 0; thread < threads; thread++ {
		done.Add(1)
		go func(first int) {
			defer done.Done()
			for index := first; index < first+count/threads; index++ {
				key := keys[index&0xFFFF]
				if isMixed && index%100 == 0 {
					cache.Set(key, key, 1)
				} else if _, found := cache.Get(key); !found {
					panic("a miss")
				}
			}
		}(thread * 7919)
	}
	done.Wait()
	fmt.Printf("rate=%d\n", int(float64(count)/time.Since(began).Seconds()))
}
