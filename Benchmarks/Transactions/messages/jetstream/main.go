// Publishes 256 bytes to JetStream and waits for each ack: PORT PUBLISHERS SECONDS.
// All publishers share one connection, as with NATS's own client.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
	"time"
)

func main() {
	publishers, _ := strconv.Atoi(os.Args[2])
	seconds, _ := strconv.Atoi(os.Args[3])
	connection, err := net.Dial("tcp", "127.0.0.1:"+os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	in, out := bufio.NewReader(connection), bufio.NewWriter(connection)
	request := func(subject, body string) { fmt.Fprintf(out, "PUB %s acks %d\r\n%s\r\n", subject, len(body), body) }
	reply := func() {
		for {
			if in.Buffered() == 0 {
				out.Flush()
			}
			line, err := in.ReadString('\n')
			switch {
			case err != nil || strings.Contains(line, `"error"`) || line[0] == '-':
				log.Fatal(line, err)
			case line[0] == '{':
				return
			case line == "PING\r\n":
				out.WriteString("PONG\r\n")
			}
		}
	}
	out.WriteString("CONNECT {\"verbose\":false}\r\nSUB acks 1\r\n")
	request("$JS.API.STREAM.CREATE.bench", `{"name":"bench","subjects":["bench"],"storage":"file"}`)
	reply()
	body, count := strings.Repeat("x", 256), 0
	end := time.Now().Add(time.Duration(seconds) * time.Second)
	for i := 0; i < publishers; i++ {
		request("bench", body)
	}
	for ; time.Now().Before(end); count++ {
		reply()
		request("bench", body)
	}
	fmt.Printf("rate=%d\n", count/seconds)
}
