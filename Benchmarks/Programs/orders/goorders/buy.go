// The load generator, for this server or the Shop.

package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"log"
	"net"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Each buyer adds a product, orders, waits for the end, and begins again. Prints the count of orders at the start and at the
// end of the measurement, and then their latencies in milliseconds.
func buy() {
	var confirmed atomic.Int64
	var stop, measuring atomic.Bool
	var ready, all sync.WaitGroup
	var lock sync.Mutex
	var took []float64
	start, permits, run := make(chan struct{}), make(chan struct{}, 8), strings.ToLower(ulid())
	for i := 0; i < *buyers; i++ {
		ready.Add(1)
		all.Add(1)
		go func(i int) {
			defer all.Done()
			var c net.Conn
			var r *bufio.Reader
			dial := func() {
				var err error
				if c, err = net.Dial("tcp", *listen); err != nil {
					log.Fatal(err)
				}
				r = bufio.NewReader(c)
			}
			buffer := make([]byte, 1<<13)
			send := func(head, body string) []byte {
				for {
					io.WriteString(c, head+"Host: shop\r\nContent-Type: application/json\r\nContent-Length: "+strconv.Itoa(len(body))+"\r\n\r\n"+body)
					status, length := "", 0
					for {
						line, err := r.ReadSlice('\n')
						if err != nil {
							log.Fatal(err)
						}
						if status == "" {
							status = string(line[9:12])
						} else if len(line) == 2 {
							break
						} else if len(line) > 16 && bytes.EqualFold(line[:15], []byte("content-length:")) {
							length, _ = strconv.Atoi(string(bytes.TrimSpace(line[15:])))
						}
					}
					io.ReadFull(r, buffer[:length])
					if status[0] == '2' {
						return buffer[:length]
					}
					if status != "503" {
						log.Fatal(head[:12], status, string(buffer[:length]))
					}
					time.Sleep(200 * time.Millisecond)
				}
			}
			member := func(text []byte, name string) string {
				_, rest, _ := bytes.Cut(text, []byte(`"`+name+`":"`))
				return string(rest[:bytes.IndexByte(rest, '"')])
			}
			permits <- struct{}{}
			dial()
			who := fmt.Sprintf(`"email":"b%d@%s.example","password":"%s aloft"}`, i, run, run)
			send("POST /users HTTP/1.1\r\n", `{"name":"Buyer",`+who)
			auth := " HTTP/1.1\r\nAuthorization: Bearer " + member(send("POST /auth/login HTTP/1.1\r\n", "{"+who), "access_token") + "\r\n"
			c.Close()
			<-permits
			ready.Done()
			<-start
			time.Sleep(time.Duration(i) * time.Second / time.Duration(2**buyers))
			dial()
			for n := 0; !stop.Load(); n++ {
				began := time.Now()
				send("POST /cart"+auth, `{"product_id":"sky-notebook","quantity":1}`)
				id := member(send("POST /orders"+auth+"Idempotency-Key: "+strconv.Itoa(n)+"\r\n", `{"card_number":"4242424242424242"}`), "id")
				status := "pending"
				for status == "pending" {
					status = member(send("GET /orders/"+id+"?wait_ms=8000"+auth, ""), "status")
				}
				if status != "confirmed" {
					log.Fatal(status)
				}
				confirmed.Add(1)
				if measuring.Load() {
					lock.Lock()
					took = append(took, time.Since(began).Seconds()*1e3)
					lock.Unlock()
				}
			}
		}(i)
	}
	ready.Wait()
	close(start)
	time.Sleep(time.Duration(*warmUp * float64(time.Second)))
	fmt.Printf("confirmed=%d\n", confirmed.Load())
	measuring.Store(true)
	time.Sleep(time.Duration(*seconds * float64(time.Second)))
	fmt.Printf("confirmed=%d\n", confirmed.Load())
	measuring.Store(false)
	stop.Store(true)
	all.Wait()
	sort.Float64s(took)
	fmt.Printf("p50=%.2f p99=%.2f\n", took[len(took)/2], took[len(took)*99/100])
}
