package main

import (
	"bufio"
	"bytes"
	"log"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const streamsOfConnection = 8

// multiplexed sends GETs over HTTP/2 without TLS. Eight clients share a connection, as behind a load balancer.
func multiplexed() result {
	sockets := make([]net.Conn, max(1, *clientCount/streamsOfConnection))
	for i := range sockets {
		sockets[i] = connect(i).socket
	}
	micros := make([][]int64, len(sockets))
	end := begin()
	var group sync.WaitGroup
	for i := range sockets {
		group.Add(1)
		go func(i int) {
			defer group.Done()
			micros[i] = driveStreams(sockets[i], i*streamsOfConnection, end)
		}(i)
	}
	group.Wait()
	all := slices.Concat(micros...)
	return result{int64(len(all)), all}
}

func driveStreams(socket net.Conn, firstClient int, end time.Time) (micros []int64) {
	type exchange struct {
		call
		client, status int
		start          time.Time
		response       []byte
	}
	const windowSize = 1 << 30
	reader, writer := bufio.NewReaderSize(socket, 32<<10), bufio.NewWriter(socket)
	framer := http2.NewFramer(writer, reader)
	framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	open, nextID := map[uint32]*exchange{}, uint32(1)

	send := func(client int) {
		next := nextCall(client)
		block.Reset()
		for _, field := range []hpack.HeaderField{
			{Name: ":method", Value: next.method}, {Name: ":scheme", Value: "http"},
			{Name: ":authority", Value: *address},
			// Paths would push the tokens out of the table.
			{Name: ":path", Value: next.path, Sensitive: true},
			{Name: "authorization", Value: "Bearer " + tokens[client%len(tokens)]},
		} {
			check(encoder.WriteField(field))
		}
		check(framer.WriteHeaders(http2.HeadersFrameParam{
			StreamID: nextID, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true,
		}))
		open[nextID] = &exchange{call: next, client: client, start: time.Now()}
		nextID += 2
	}

	writer.WriteString(http2.ClientPreface)
	check(framer.WriteSettings())
	check(framer.WriteWindowUpdate(0, windowSize))
	for i := 0; i < streamsOfConnection; i++ {
		send(firstClient + i)
	}
	for len(open) > 0 {
		if reader.Buffered() == 0 {
			check(writer.Flush())
		}
		frame, err := framer.ReadFrame()
		check(err)
		id, isEnd := frame.Header().StreamID, false
		switch frame := frame.(type) {
		case *http2.SettingsFrame:
			if !frame.IsAck() {
				check(framer.WriteSettingsAck())
			}
		case *http2.MetaHeadersFrame:
			open[id].status, _ = strconv.Atoi(frame.PseudoValue("status"))
			isEnd = frame.StreamEnded()
		case *http2.DataFrame:
			open[id].response, isEnd = append(open[id].response, frame.Data()...), frame.StreamEnded()
		case *http2.GoAwayFrame, *http2.RSTStreamFrame:
			log.Fatal("the server has sent ", frame)
		}
		if done := open[id]; isEnd {
			delete(open, id)
			done.verify(done.status, done.response)
			micros = append(micros, time.Since(done.start).Microseconds())
			if time.Now().Before(end) {
				send(done.client)
			}
		}
	}
	return micros
}
