// Go's side of the tests of net/rpc: a client, a server, and gob's own encodings.
//
//	netrpc client ADDRESS gob|json tcp|http    calls Arith, prints one line for each call
//	netrpc server                              prints the addresses for gob, JSON and HTTP, serves until its input ends
//	netrpc vectors                             prints values in gob, as hexadecimal
//	netrpc decode                              reads such streams of type Everything, prints the values as JSON
package main

import (
	"fmt"
	"os"
)

func main() {
	commands := map[string]func([]string) error{
		"client": client, "server": server, "vectors": vectors, "decode": decode,
	}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "usage: netrpc client|server|vectors|decode …")
		os.Exit(2)
	}
	if err := commands[os.Args[1]](os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
