package main

import (
	"encoding/json"
	"fmt"
	"log"
	"time"
)

// This must match the interval in App.swift and in gofeatures.
const tokensPerSecond = 200

// transient lets one replica send 200 messages a second, which a client of another must all get, in order.
// An operation is one delivery.
func transient() (outcome result) {
	events := connectTo(*streamAddress, 0).stream("/tokens")
	total := max(1, int64(duration.Seconds()*tokensPerSecond))
	sender := connect(0)
	send := func(first, count int64) {
		sender.do(call{method: "POST", path: "/tokens", body: fmt.Sprintf(`{"first":%d,"count":%d}`, first, count)})
	}
	begin()
	go func() {
		// Each request lasts at most a second, so that a long measurement does not exceed a request's deadline.
		for first := int64(0); first < total; first += tokensPerSecond {
			send(first, min(tokensPerSecond, total-first))
		}
	}()
	for ; outcome.Operations < total; outcome.Operations++ {
		data := nextData(events)
		receivedAt := time.Now().UnixMicro()
		var token struct{ Number, SentAt int64 }
		check(json.Unmarshal(data, &token))
		if token.Number != outcome.Operations {
			log.Fatalf("expected the message %d, not %s", outcome.Operations, data)
		}
		outcome.Micros = append(outcome.Micros, receivedAt-token.SentAt)
	}
	return outcome
}
