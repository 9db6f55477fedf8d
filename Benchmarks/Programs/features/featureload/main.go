// The load of one row. It checks every response, and ends at the first wrong one.
//
// After connecting, it prints "ready" and waits for a line, so that the caller can begin to measure.
// Its result is a line of JSON.
package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// The first three must match SEED in rows.py.
const (
	itemCount      = 10_000
	shelfCount     = 100
	ownAccounts    = 100
	timeout        = 60 * time.Second
	maxQuantiles   = 2_000
	streamInterval = 100 * time.Millisecond
)

var (
	address       = flag.String("to", "127.0.0.1:27001", "")
	streamAddress = flag.String("streams", "127.0.0.1:27001", "in the mode transient, the replica that serves the stream")
	mode          = flag.String("mode", "requests", "requests, http2, backlog, delay, stream, transient, samples or keys")
	operation     = flag.String("operation", "get", "a name that nextCall knows, or sampled in the mode samples")
	clientCount   = flag.Int("clients", 64, "")
	duration      = flag.Duration("for", 3*time.Second, "")
	batch         = flag.Int64("batch", 1, "the jobs of one request")
	targets       = flag.Int("targets", 0, "the accounts that receive transfers; with 0, clients share no account")
	window        = flag.Int64("window", 1_000, "in the mode backlog, the most work that may wait for its handler")
	hasMiddleware = flag.Bool("middleware", false, "expect the header of the middleware")
	isAnonymous   = flag.Bool("anonymous", false, "read the stream without tokens")
	seed          = flag.Int64("seed", 1, "in the mode samples, determines the inputs")
	tokens        []string
)

// A call is a request, and a text that its response must contain `count` times.
type call struct {
	method, path, body, expected string
	count                        int
}

type result struct {
	Operations int64   `json:"operations"`
	Micros     []int64 `json:"micros"`
}

func main() {
	log.SetFlags(0)
	flag.Parse()
	if *mode == "keys" {
		createKeys()
		return
	}
	text, err := os.ReadFile("tokens.txt")
	check(err)
	tokens = strings.Fields(string(text))
	time.AfterFunc(*duration+timeout, func() { log.Fatal("the work has not ended in time") })

	modes := map[string]func() result{
		"requests": requests, "http2": multiplexed, "backlog": backlog, "delay": delays, "stream": fanOut,
		"transient": transient, "samples": sampled,
	}
	outcome := modes[*mode]()
	slices.Sort(outcome.Micros)
	if all := outcome.Micros; len(all) > maxQuantiles {
		outcome.Micros = make([]int64, maxQuantiles)
		for i := range outcome.Micros {
			outcome.Micros[i] = all[(2*i+1)*len(all)/(2*maxQuantiles)]
		}
	}
	check(json.NewEncoder(os.Stdout).Encode(outcome))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// begin returns the time at which the load ends.
func begin() time.Time {
	fmt.Println("ready")
	bufio.NewReader(os.Stdin).ReadString('\n')
	return time.Now().Add(*duration)
}

func stamped(path, more string) call {
	return call{method: "POST", path: path, body: fmt.Sprintf(`{"sentAt":%d%s}`, time.Now().UnixMicro(), more)}
}

func nextCall(client int) call {
	switch *operation {
	case "get", "get-read":
		id, prefix := 1+rand.Intn(itemCount), map[string]string{"get-read": "/read"}[*operation]
		return call{"GET", fmt.Sprintf("%s/items/%d", prefix, id), "", fmt.Sprintf(`"Item number %d of`, id), 1}
	case "page":
		shelf := rand.Intn(shelfCount)
		return call{"GET", fmt.Sprintf("/items?shelf=%d&limit=50", shelf), "", fmt.Sprintf(`of shelf %d"`, shelf), 50}
	case "insert":
		const note = `{"text":"Remember to buy milk, eggs and bread on the way home."}`
		return call{method: "POST", path: "/notes", body: note}
	case "transfer":
		from := rand.Intn(ownAccounts)
		to := (from + 1 + rand.Intn(ownAccounts-1)) % ownAccounts
		from, to = client*ownAccounts+from, client*ownAccounts+to
		if *targets > 0 {
			// No account is both a source and a target, so the peer's row locks cannot deadlock.
			from, to = rand.Intn(64), 64+rand.Intn(*targets)
		}
		body := fmt.Sprintf(`{"from":%d,"to":%d,"cents":%d}`, from, to, 1+rand.Intn(100))
		return call{"POST", "/transfers", body, `"cents":`, 1}
	case "job":
		return stamped("/jobs", fmt.Sprintf(`,"count":%d`, *batch))
	case "workflow":
		return stamped("/workflows", "")
	case "event":
		return stamped("/orders", "")
	case "keyed-event":
		return stamped("/keyed/orders", "")
	}
	panic("unknown operation " + *operation)
}

func (c call) verify(status int, body []byte) {
	if status/100 != 2 || c.count > 0 && bytes.Count(body, []byte(c.expected)) != c.count {
		log.Fatalf("%s %s: %d %.300s", c.method, c.path, status, body)
	}
}

// closedLoop lets each client send its next request when it has the last response, and `admit` has returned true.
func closedLoop[Request any](
	admit func(end time.Time) bool, choose func(client int) Request, do func(*connection, Request) []byte,
) result {
	connections := make([]*connection, *clientCount)
	for client := range connections {
		connections[client] = connect(client)
	}
	micros := make([][]int64, len(connections))
	end := begin()
	var group sync.WaitGroup
	for client := range connections {
		group.Add(1)
		go func(client int) {
			defer group.Done()
			for admit(end) {
				next, start := choose(client), time.Now()
				do(connections[client], next)
				micros[client] = append(micros[client], time.Since(start).Microseconds())
			}
		}(client)
	}
	group.Wait()
	all := slices.Concat(micros...)
	return result{int64(len(all)) * *batch, all}
}

func isBefore(end time.Time) bool { return time.Now().Before(end) }

func requests() result { return closedLoop(isBefore, nextCall, (*connection).do) }

// backlog submits background work as fast as it reaches its handler, and returns when all of it has.
func backlog() result {
	observer := connect(0)
	first := observer.tally().Count
	permits := make(chan struct{}, *window / *batch)
	var handled atomic.Int64
	go func() {
		for granted := int64(0); ; time.Sleep(10 * time.Millisecond) {
			handled.Store(observer.tally().Count - first)
			for ; granted < (handled.Load()+*window) / *batch && len(permits) < cap(permits); granted++ {
				permits <- struct{}{}
			}
		}
	}()
	outcome := closedLoop(func(end time.Time) bool {
		<-permits
		return isBefore(end)
	}, nextCall, (*connection).do)
	for handled.Load() < outcome.Operations {
		time.Sleep(time.Millisecond)
	}
	return outcome
}

// delays submits one operation at a time, and notes when it has reached its handler.
// It waits long enough between them for Apus's relay to become idle.
func delays() (outcome result) {
	client := connect(0)
	last := client.tally()
	for end := begin(); time.Now().Before(end); outcome.Operations++ {
		time.Sleep(100*time.Millisecond + time.Duration(rand.Intn(60_000))*time.Microsecond)
		client.do(nextCall(0))
		for count := last.Count; last.Count == count; last = client.tally() {
			time.Sleep(40 * time.Millisecond)
		}
		outcome.Micros = append(outcome.Micros, last.Delay)
	}
	return outcome
}

// fanOut publishes about ten messages a second, after one to warm up. Every client must get all, in order.
// An operation is one delivery.
func fanOut() result {
	sent := make([]atomic.Int64, 1+max(1, *duration/streamInterval))
	micros := make([][]int64, *clientCount)
	connecting := make(chan struct{}, 32)
	var connected, warm, done sync.WaitGroup
	for client := range micros {
		connected.Add(1)
		warm.Add(1)
		done.Add(1)
		connecting <- struct{}{}
		go func(client int) {
			defer done.Done()
			events := connect(client).stream("/ticks")
			// The first line has the client's position.
			events.Scan()
			<-connecting
			connected.Done()
			receive(events, &sent[0])
			warm.Done()
			for i := 1; i < len(sent); i++ {
				micros[client] = append(micros[client], receive(events, &sent[i]))
			}
		}(client)
	}
	publisher := connect(0)
	publish := func(sentAt *atomic.Int64) {
		sentAt.Store(time.Now().UnixMicro())
		publisher.do(call{method: "POST", path: "/ticks", body: fmt.Sprintf(`{"sentAt":%d}`, sentAt.Load())})
	}
	connected.Wait()
	publish(&sent[0])
	warm.Wait()
	start := begin().Add(-*duration)
	for i := 1; i < len(sent); i++ {
		time.Sleep(time.Until(start.Add(time.Duration((float64(i) - rand.Float64()) * float64(streamInterval)))))
		publish(&sent[i])
	}
	done.Wait()
	all := slices.Concat(micros...)
	return result{int64(len(all)), all}
}

// receive checks the next message of a stream, and returns the microseconds that it has taken.
func receive(events *bufio.Scanner, sentAt *atomic.Int64) int64 {
	if data := nextData(events); string(data) != fmt.Sprintf(`{"sentAt":%d}`, sentAt.Load()) {
		log.Fatalf("expected the message %d, not %s", sentAt.Load(), data)
	}
	return time.Now().UnixMicro() - sentAt.Load()
}

// nextData returns the data of a stream's next message, which is valid until the next call.
func nextData(events *bufio.Scanner) []byte {
	for events.Scan() {
		if data, ok := bytes.CutPrefix(events.Bytes(), []byte("data: ")); ok {
			return data
		}
	}
	log.Fatal("a stream has ended: ", events.Err())
	return nil
}
