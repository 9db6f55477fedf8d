// The Shop's durable work for an order, done in batches: the same tables, indexes and cryptography, a database for each
// service, every commit synced, and three HTTP requests. It has no gateway, policies, traces, mails or failures.
//
// usage: goorders serve|buy FLAGS; see Benchmarks/Programs/orders/orderspeers.py
package main

import (
	"flag"
	"os"
	"runtime/debug"
)

var (
	listen    = flag.String("at", "127.0.0.1:27100", "the server's host and port")
	directory = flag.String("data", "", "serve: an empty directory")
	port      = flag.Int("pg", 0, "serve: the port of PostgreSQL on the loopback; 0 uses SQLite")
	database  = flag.String("database", "", "serve: an empty PostgreSQL database")
	buyers    = flag.Int("buyers", 64, "buy: the number of buyers")
	warmUp    = flag.Float64("warm-up", 1.5, "buy: the seconds before the measurement")
	seconds   = flag.Float64("seconds", 6, "buy: the length of the measurement")
)

func main() {
	flag.CommandLine.Parse(os.Args[2:])
	debug.SetGCPercent(400)
	if os.Args[1] == "buy" {
		buy()
	} else {
		serve(open())
	}
}
