package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/rpc"
	"net/rpc/jsonrpc"
	"os"
	"sync"
)

type Factors struct{ A, B int }

type Quotient struct{ Quo, Rem int }

type Arith int

func (Arith) Multiply(factors Factors, product *int) error {
	*product = factors.A * factors.B
	return nil
}

func (Arith) Divide(factors Factors, quotient *Quotient) error {
	if factors.B == 0 {
		return errors.New("divide by zero")
	}
	*quotient = Quotient{factors.A / factors.B, factors.A % factors.B}
	return nil
}

func (Arith) Echo(value Everything, result *Everything) error {
	*result = value
	return nil
}

func server([]string) error {
	rpc.Register(new(Arith))
	rpc.HandleHTTP()
	var addresses []any
	serve := func(accept func(net.Conn)) error {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		addresses = append(addresses, listener.Addr().(*net.TCPAddr).Port)
		if accept == nil {
			go http.Serve(listener, nil)
			return nil
		}
		go func() {
			for {
				connection, err := listener.Accept()
				if err != nil {
					return
				}
				go accept(connection)
			}
		}()
		return nil
	}
	for _, accept := range []func(net.Conn){
		func(c net.Conn) { rpc.ServeConn(c) }, func(c net.Conn) { jsonrpc.ServeConn(c) }, nil,
	} {
		if err := serve(accept); err != nil {
			return err
		}
	}
	fmt.Println(addresses...)
	io.Copy(io.Discard, os.Stdin)
	return nil
}

func dial(address, codec, transport string) (*rpc.Client, error) {
	switch {
	case codec == "json":
		return jsonrpc.Dial("tcp", address)
	case transport == "http":
		return rpc.DialHTTP("tcp", address)
	default:
		return rpc.Dial("tcp", address)
	}
}

func client(arguments []string) error {
	client, err := dial(arguments[0], arguments[1], arguments[2])
	if err != nil {
		return err
	}
	defer client.Close()
	var product int
	err = client.Call("Arith.Multiply", Factors{6, 7}, &product)
	fmt.Println("multiply", product, err)
	var quotient Quotient
	err = client.Call("Arith.Divide", Factors{17, 5}, &quotient)
	fmt.Println("divide", quotient, err)
	err = client.Call("Arith.Divide", Factors{1, 0}, &quotient)
	fmt.Println("by zero:", err)
	err = client.Call("Arith.Nope", Factors{}, &product)
	fmt.Println("no method:", err)
	err = client.Call("Nope.Nope", Factors{}, &product)
	fmt.Println("no service:", err)
	err = client.Call("Arith.Multiply", struct{ A, B string }{"6", "7"}, &product)
	fmt.Println("wrong type:", err)
	var echoed Everything
	err = client.Call("Arith.Echo", everything(), &echoed)
	fmt.Println("echo", equal(everything(), echoed), err)
	return together(client)
}

// together has many calls under way at a time.
func together(client *rpc.Client) error {
	var group sync.WaitGroup
	wrong := make(chan error, 1000)
	for number := range 1000 {
		group.Add(1)
		go func() {
			defer group.Done()
			var product int
			if err := client.Call("Arith.Multiply", Factors{number, number}, &product); err != nil || product != number*number {
				wrong <- fmt.Errorf("%d squared is %d, %v", number, product, err)
			}
		}()
	}
	group.Wait()
	close(wrong)
	for err := range wrong {
		return err
	}
	fmt.Println("together 1000")
	return nil
}
