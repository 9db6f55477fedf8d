package main

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"net/rpc"
)

// Messages are encoded once, so that the client takes little of the cores.
type rawCodec struct{}

func (rawCodec) Marshal(value any) ([]byte, error)      { return value.([]byte), nil }
func (rawCodec) Unmarshal(data []byte, value any) error { *value.(*[]byte) = data; return nil }
func (rawCodec) Name() string                           { return "proto" }

// JSON-RPC 2.0, with as much work for a call as net/rpc/jsonrpc has.
type jsonRPCCodec struct {
	net.Conn
	encoder *json.Encoder
	decoder *json.Decoder
	result  json.RawMessage
}

func newJSONRPCClient(c net.Conn) *rpc.Client {
	return rpc.NewClientWithCodec(&jsonRPCCodec{Conn: c, encoder: json.NewEncoder(c), decoder: json.NewDecoder(c)})
}

func (c *jsonRPCCodec) WriteRequest(request *rpc.Request, params any) error {
	if _, isRecord := params.(Record); !isRecord {
		params = [1]any{params}
	}
	return c.encoder.Encode(struct {
		Version string `json:"jsonrpc"`
		Method  string `json:"method"`
		Params  any    `json:"params"`
		ID      uint64 `json:"id"`
	}{"2.0", request.ServiceMethod, params, request.Seq})
}

func (c *jsonRPCCodec) ReadResponseHeader(response *rpc.Response) error {
	var answer struct {
		ID     uint64          `json:"id"`
		Result json.RawMessage `json:"result"`
		Error  json.RawMessage `json:"error"`
	}
	err := c.decoder.Decode(&answer)
	response.Seq, response.Error, c.result = answer.ID, string(answer.Error), answer.Result
	return err
}

func (c *jsonRPCCodec) ReadResponseBody(value any) error {
	if value == nil {
		return nil
	}
	return json.Unmarshal(c.result, value)
}

// The frames of docs/internals/frames.md.
type frameCodec struct {
	net.Conn
	reader  *bufio.Reader
	payload []byte
}

const helloKind, callKind, failureKind = 1, 2, 9

func newFrameClient(c net.Conn) *rpc.Client {
	must(c.Write([]byte("\x00APUS/1\n")))
	return rpc.NewClientWithCodec(&frameCodec{Conn: c, reader: bufio.NewReaderSize(c, 1<<16)})
}

func (c *frameCodec) WriteRequest(request *rpc.Request, value any) error {
	frame := binary.BigEndian.AppendUint64(append(make([]byte, 4, 256), callKind), request.Seq+1)
	frame = append(binary.BigEndian.AppendUint16(frame, uint16(len(request.ServiceMethod))), request.ServiceMethod...)
	// No trace, no timeout, normal priority.
	frame = append(append(frame, 0, 0, 0, 0, 0, 0, 0, 0, 2), value.([]byte)...)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-13))
	_, err := c.Write(frame)
	return err
}

func (c *frameCodec) ReadResponseHeader(response *rpc.Response) error {
	header := [13]byte{4: helloKind}
	for header[4] == helloKind {
		must(io.ReadFull(c.reader, header[:]))
	}
	c.payload = make([]byte, binary.BigEndian.Uint32(header[:]))
	_, err := io.ReadFull(c.reader, c.payload)
	if response.Seq = binary.BigEndian.Uint64(header[5:]) - 1; header[4] == failureKind {
		response.Error = string(c.payload)
	}
	return err
}

func (c *frameCodec) ReadResponseBody(value any) error {
	if value != nil {
		*value.(*[]byte) = c.payload
	}
	return nil
}
