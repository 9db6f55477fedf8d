// Arith.Multiply in Go, by REST and JSON-RPC 2.0, gRPC, and net/rpc. It prints the three ports, and ends with its input.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/rpc"
	"os"

	"github.com/golang/protobuf/ptypes/duration"
	"github.com/golang/protobuf/ptypes/wrappers"
	"google.golang.org/grpc"
)

type Factors struct{ A, B int64 }
type Arith struct{}

func (Arith) Multiply(in Factors, out *int64) error { *out = in.A * in.B; return nil }

func listen() net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	fmt.Print(listener.Addr().(*net.TCPAddr).Port, " ")
	return listener
}

func multiply(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	// A generated message with two integers.
	var in duration.Duration
	err := decode(&in)
	return &wrappers.Int64Value{Value: in.Seconds * int64(in.Nanos)}, err
}

func main() {
	http.HandleFunc("/Arith/Multiply", func(writer http.ResponseWriter, request *http.Request) {
		var in Factors
		json.NewDecoder(request.Body).Decode(&in)
		json.NewEncoder(writer).Encode(in.A * in.B)
	})
	http.HandleFunc("/rpc", func(writer http.ResponseWriter, request *http.Request) {
		var in struct {
			ID     any
			Params Factors
		}
		json.NewDecoder(request.Body).Decode(&in)
		json.NewEncoder(writer).Encode(map[string]any{"jsonrpc": "2.0", "id": in.ID, "result": in.Params.A * in.Params.B})
	})
	go http.Serve(listen(), nil)
	server := grpc.NewServer()
	server.RegisterService(&grpc.ServiceDesc{
		ServiceName: "Arith", HandlerType: (*any)(nil), Methods: []grpc.MethodDesc{{MethodName: "Multiply", Handler: multiply}},
	}, Arith{})
	go server.Serve(listen())
	rpc.Register(Arith{})
	go rpc.Accept(listen())
	fmt.Println()
	io.Copy(io.Discard, os.Stdin)
}
