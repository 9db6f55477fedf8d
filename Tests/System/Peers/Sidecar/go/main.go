// A service that knows nothing of the mesh, with HTTP and gRPC on one port. usage: program NAME ADDRESS
//
//	/who…         its name, the path, and X-Forwarded-Client-Cert
//	/call?URL     the status and the body of a GET of URL
//	/grpc?TARGET  the outcome of gRPC's health check there
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	checks "google.golang.org/grpc/health/grpc_health_v1"
)

func call(w http.ResponseWriter, r *http.Request) {
	response, err := http.Get(r.URL.RawQuery)
	if err != nil {
		fmt.Fprint(w, "failed: ", err)
		return
	}
	defer response.Body.Close()
	fmt.Fprint(w, response.StatusCode, " ")
	io.Copy(w, response.Body)
}

func check(w http.ResponseWriter, r *http.Request) {
	connection, err := grpc.Dial(r.URL.RawQuery, grpc.WithInsecure())
	if err != nil {
		fmt.Fprint(w, "failed: ", err)
		return
	}
	defer connection.Close()
	response, err := checks.NewHealthClient(connection).Check(r.Context(), &checks.HealthCheckRequest{})
	fmt.Fprint(w, response.GetStatus(), " ", err)
}

func main() {
	rpc := grpc.NewServer()
	checks.RegisterHealthServer(rpc, health.NewServer())
	server := http.Server{Addr: os.Args[2], Protocols: new(http.Protocols)}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.ProtoMajor == 2:
			rpc.ServeHTTP(w, r)
		case r.URL.Path == "/call":
			call(w, r)
		case r.URL.Path == "/grpc":
			check(w, r)
		default:
			fmt.Fprint(w, os.Args[1], " ", r.URL.Path, " ", r.Header.Get("X-Forwarded-Client-Cert"))
		}
	})
	log.Fatal(server.ListenAndServe())
}
