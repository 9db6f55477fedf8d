// The load of `make bench-orders`: buyers who each fill a cart, order it, and wait for the order's end.
//
//	buyers URL BUYERS
//
// It answers each line of its input with the counts so far, and ends with its input.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

var confirmed, requests, refused atomic.Int64
var client = http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1024}, Timeout: time.Minute}

type answer struct {
	ID     string
	Status string
	Token  string `json:"access_token"`
}

// Repeats what the shop refuses for its load; any other error ends the run.
func call(method, path, token, key, body string) (result answer) {
	for {
		request, _ := http.NewRequest(method, os.Args[1]+path, strings.NewReader(body))
		request.Header.Set("Content-Type", "application/json")
		if token != "" {
			request.Header.Set("Authorization", "Bearer "+token)
		}
		if key != "" {
			request.Header.Set("Idempotency-Key", key)
		}
		response, err := client.Do(request)
		if err != nil {
			log.Fatal(err)
		}
		text, _ := io.ReadAll(response.Body)
		response.Body.Close()
		requests.Add(1)
		if response.StatusCode == 503 || response.StatusCode == 429 {
			refused.Add(1)
			time.Sleep(100 * time.Millisecond)
			continue
		}
		if response.StatusCode >= 300 || json.Unmarshal(text, &result) != nil {
			log.Fatalf("%s %s: %d %s", method, path, response.StatusCode, text)
		}
		return result
	}
}

func buy(token string) {
	// The wait follows the shop's pace, so that a slow shop is not asked more often for each order than a fast one.
	wait := 100 * time.Millisecond
	for round := 0; ; round++ {
		call("POST", "/cart", token, "", `{"product_id":"sky-notebook","quantity":1}`)
		order := call("POST", "/orders", token, strconv.Itoa(round), `{"card_number":"4242424242424242"}`)
		for {
			time.Sleep(wait)
			if order = call("GET", "/orders/"+order.ID, token, "", ""); order.Status != "pending" {
				break
			}
			wait += wait / 2
		}
		if order.Status != "confirmed" {
			log.Fatalf("order %s is %s", order.ID, order.Status)
		}
		wait -= wait / 16
		confirmed.Add(1)
	}
}

func main() {
	buyers, _ := strconv.Atoi(os.Args[2])
	var tokens []string
	for number := 0; number < buyers; number++ {
		who := fmt.Sprintf(`"email":"buyer%d@example.com","password":"swifts sleep aloft"}`, number)
		call("POST", "/users", "", "", `{"name":"Buyer",`+who)
		tokens = append(tokens, call("POST", "/auth/login", "", "", "{"+who).Token)
	}
	for _, token := range tokens {
		go buy(token)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(confirmed.Load(), requests.Load(), refused.Load())
	}
}
