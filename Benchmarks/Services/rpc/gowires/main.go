// The Go side of `make bench NAME=rpc`: net/rpc's servers, and one client for each wire.
//
//	gowires server PORT gob|json
//	gowires call PORT gob|json|json-rpc|grpc|frames Echo|Record CALLERS SECONDS
package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"net"
	"net/rpc"
	"net/rpc/jsonrpc"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
)

// Record has the fields of Record.swift.
type Record struct {
	A string `json:"a"`
	B string `json:"b"`
	C string `json:"c"`
	D string `json:"d"`
	E string `json:"e"`
	F string `json:"f"`
	G string `json:"g"`
	H string `json:"h"`
	I string `json:"i"`
	J string `json:"j"`
	K bool   `json:"k"`
	L bool   `json:"l"`
	M bool   `json:"m"`
	N bool   `json:"n"`
	O bool   `json:"o"`
	P bool   `json:"p"`
}

type Bench struct{}

func (Bench) Echo(in []byte, out *[]byte) error   { *out = in; return nil }
func (Bench) Record(in Record, out *Record) error { *out = in; return nil }

const word = "common swift"

var echo = bytes.Repeat([]byte{7}, 100)
var record = Record{word, word, word, word, word, word, word, word, word, word, true, true, true, true, true, true}

func must[Value any](value Value, err error) Value {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func protobuf(method string) (message []byte) {
	if method == "Echo" {
		return protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), echo)
	}
	for _, number := range []protowire.Number{1, 8, 11, 36, 37, 39, 40, 41, 44, 45} {
		message = protowire.AppendString(protowire.AppendTag(message, number, protowire.BytesType), word)
	}
	for _, number := range []protowire.Number{10, 16, 17, 18, 23, 31} {
		message = append(protowire.AppendTag(message, number, protowire.VarintType), 1)
	}
	return message
}

// Returns what makes one call, and says whether its answer is right.
func caller(address, wire, method string) func() (bool, error) {
	message := protobuf(method)
	if wire == "grpc" {
		client := must(grpc.Dial(address, grpc.WithInsecure(), grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{}))))
		return func() (bool, error) {
			var out []byte
			err := client.Invoke(context.Background(), "/Bench/"+method, message, &out)
			return len(out) == len(message), err
		}
	}
	connect := map[string]func(net.Conn) *rpc.Client{
		"gob":      func(c net.Conn) *rpc.Client { return rpc.NewClient(c) },
		"json":     func(c net.Conn) *rpc.Client { return jsonrpc.NewClient(c) },
		"json-rpc": newJSONRPCClient,
		"frames":   newFrameClient,
	}
	client := connect[wire](must(net.Dial("tcp", address)))
	in := echo
	switch {
	case wire == "frames" && method == "Echo":
		in = append([]byte{0}, echo...)
	case wire == "frames":
		in = append([]byte{1}, message...)
	case method == "Record":
		return func() (bool, error) {
			var out Record
			err := client.Call("Bench.Record", record, &out)
			return out == record, err
		}
	}
	return func() (bool, error) {
		var out []byte
		err := client.Call("Bench."+method, in, &out)
		// The bare server sends the call's head back, too.
		return len(out) >= len(in), err
	}
}

func main() {
	address, wire := "127.0.0.1:"+os.Args[2], os.Args[3]
	if os.Args[1] == "server" {
		rpc.Register(Bench{})
		for listener := must(net.Listen("tcp", address)); ; {
			if connection := must(listener.Accept()); wire == "gob" {
				go rpc.ServeConn(connection)
			} else {
				go jsonrpc.ServeConn(connection)
			}
		}
	}
	call := caller(address, wire, os.Args[4])
	start, length := time.Now(), time.Duration(must(strconv.Atoi(os.Args[6])))*time.Second
	var count atomic.Int64
	var callers sync.WaitGroup
	for number := must(strconv.Atoi(os.Args[5])); number > 0; number-- {
		callers.Add(1)
		go func() {
			defer callers.Done()
			for ; time.Since(start) < length; count.Add(1) {
				if !must(call()) {
					log.Fatal("a wrong answer")
				}
			}
		}()
	}
	callers.Wait()
	fmt.Printf("rate=%.0f count=%d\n", float64(count.Load())/time.Since(start).Seconds(), count.Load())
}
