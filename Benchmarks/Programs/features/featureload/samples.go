package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"math/rand"
	"net"
	"net/http"
	"sync/atomic"
)

// A sample is a request that is generated before the load begins, and the check of its response.
type sample struct {
	method, path, contentType string
	body                      []byte
	isAnonymous               bool
	verify                    func(response []byte) error
}

// sampled lets the clients send samples of the operation in a random order.
func sampled() result {
	inputs := generator{rand.New(rand.NewSource(*seed))}
	samples := map[string]func() []*sample{
		"quote":          func() []*sample { return inputs.quotes("/quotes") },
		"limited-quote":  func() []*sample { return inputs.quotes("/limited/quotes") },
		"checkout-quote": func() []*sample { return inputs.quotes("/checkout/quotes") },
		"total":          inputs.totals,
		"batch":          inputs.storedBatches,
		"upload":         inputs.uploads,
		"login":          inputs.logins,
	}[*operation]()
	next := func(int) *sample { return samples[rand.Intn(len(samples))] }
	return closedLoop(isBefore, next, (*connection).perform)
}

func post(path string, input any, verify func([]byte) error) *sample {
	return &sample{method: "POST", path: path, contentType: "application/json", body: encode(input), verify: verify}
}

func encode(value any) []byte {
	text, err := json.Marshal(value)
	check(err)
	return text
}

// equals returns a check that a response is the JSON of a value, in any spelling.
//
// It decodes only a response that differs from the last correct one. Otherwise, the load generator would take as much
// CPU as the server.
func equals[Value any](expected Value) func([]byte) error {
	canonical := encode(expected)
	var correct atomic.Pointer[[]byte]
	return func(response []byte) error {
		if last := correct.Load(); last != nil && bytes.Equal(*last, response) {
			return nil
		}
		var value Value
		if err := json.Unmarshal(response, &value); err != nil {
			return err
		}
		if !bytes.Equal(encode(value), canonical) {
			return fmt.Errorf("expected %.300s", canonical)
		}
		kept := bytes.Clone(response)
		correct.Store(&kept)
		return nil
	}
}

// exchange sends a sample without copying its body, and returns the response as it is.
func (c *connection) exchange(s *sample) (status int, body []byte) {
	c.request = fmt.Appendf(c.request[:0], "%s %s HTTP/1.1\r\nHost: %s\r\n", s.method, s.path, *address)
	if !s.isAnonymous {
		c.request = fmt.Appendf(c.request, "Authorization: Bearer %s\r\n", c.token)
	}
	if s.body != nil {
		c.request = fmt.Appendf(c.request, "Content-Type: %s\r\nContent-Length: %d\r\n", s.contentType, len(s.body))
	}
	c.request = append(c.request, "\r\n"...)
	_, err := (&net.Buffers{c.request, s.body}).WriteTo(c.socket)
	check(err)
	return c.receive()
}

// perform returns the body of a correct response, which is valid until the next call.
func (c *connection) perform(s *sample) []byte {
	status, body := c.exchange(s)
	var err error
	if status/100 != 2 {
		err = fmt.Errorf("%d %s", status, http.StatusText(status))
	} else if s.verify != nil {
		err = s.verify(body)
	}
	if err != nil {
		log.Fatalf("%s %s with the seed %d: %v; the response is %.300s", s.method, s.path, *seed, err, body)
	}
	return body
}
