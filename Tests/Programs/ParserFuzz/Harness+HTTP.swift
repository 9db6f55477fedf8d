#if DEBUG
    @testable import ApusHTTP
    import NIOCore

    extension Harness {
        static let http = Harness(name: "http") {
            let chunks = "Transfer-Encoding: chunked\r\n\r\n3;a=b\r\nabc\r\nA\r\n0123456789\r\n0\r\nSum: 1\r\n\r\n"
            return utf8([
                "GET /a/../b%20c?d=e HTTP/1.1\r\nHost: h:80\r\nConnection: upgrade, x\r\nUpgrade: websocket\r\nx: 1\r\n\r\n",
                "PUT http://[::1]:8/a HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\nab",
                "OPTIONS * HTTP/1.0\r\nMax-Forwards: 3\r\n\r\n\r\nHEAD / HTTP/1.1\r\nHost: h\r\nIdempotency-Key: k\r\n\r\n",
                "POST / HTTP/1.1\r\nHost: h\r\n" + chunks, "HTTP/1.1 200 OK\r\n" + chunks,
                "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.0 404\r\nConnection: keep-alive, x\r\nContent-Length: 2\r\n\r\nab",
            ])
        } run: { input in
            try readSplit(input, input.starts(with: "HTTP/".utf8) ? readResponses : readRequests)
        }

        private static func readRequests(_ chunks: [ByteBuffer], into messages: inout [ByteBuffer]) throws {
            var reader = RequestReader(maxTargetBytes: 200, maxHeaderBytes: 1000, maxBodyBytes: 1000)
            var message = ByteBuffer()
            for chunk in chunks {
                reader.append(chunk)
                while let part = try reader.next() {
                    switch part {
                    case .head:
                        message = reader.head.bytes
                        // A proxy also checks the host.
                        var strict = RequestHead()
                        try? strict.parse(message, maxTargetBytes: 200, maxFields: 8)
                    case .data(let data): message.writeImmutableBuffer(data)
                    case .end: messages.append(message)
                    }
                }
                precondition(reader.bufferedBytes < 1300, "the reader holds more than its limits allow")
            }
        }

        private static func readResponses(_ chunks: [ByteBuffer], into messages: inout [ByteBuffer]) throws {
            var (input, scanner, head) = (ByteBuffer(), HeadScanner(), ResponseHead())
            var body: BodyDecoder?
            for chunk in chunks {
                input.writeImmutableBuffer(chunk)
                reading: while true {
                    switch try body?.next(&input) {
                    case .more: break reading
                    case .data(let data): head.bytes.writeImmutableBuffer(data)
                    case .end:
                        messages += [head.bytes, body?.trailers ?? ByteBuffer()]
                        (body, scanner) = (nil, HeadScanner())
                    case nil:
                        let scanned: HeadScanner.Result = input.withUnsafeReadableBytes { scanner.scan($0) }
                        if scanned == .more { break reading }
                        guard case .complete(let length) = scanned, let bytes = input.readSlice(length: length) else {
                            throw Rejected()
                        }
                        try head.parse(bytes, forHead: false, maxFields: 32)
                        body = BodyDecoder(head.body)
                    }
                }
            }
        }

        /// The input is the field blocks of one connection, each after its length in a byte.
        static let hpack = Harness(name: "hpack") {
            var headers = HTTP2Headers()
            headers.append(name: ":method", value: "GET", indexing: .indexed)
            headers.append(name: ":path", value: "/orders/1", indexing: .indexed)
            headers.append(name: "content-length", value: "12")
            headers.append(name: "x-trace", value: "{}~", indexing: .indexed)
            headers.append(name: "authorization", value: "secret", indexing: .never)
            var encoder = HPACKEncoder()
            let blocks: [[UInt8]] = [256, 256, 50].map { limit in
                encoder.setPeerLimit(limit)
                let block: [UInt8] = encode(headers, with: &encoder)
                return [UInt8(block.count)] + block
            }
            return [blocks[0], Array(blocks.joined())]
        } run: { input in
            var (buffer, encoder) = (ByteBuffer(bytes: input), HPACKEncoder())
            var decoder = HPACKDecoder(maxTableSize: 256)
            var peer = HPACKDecoder(maxTableSize: HPACKEncoder.tableBytes)
            while let block = buffer.readLengthPrefixedSlice(as: UInt8.self) {
                let headers: HTTP2Headers = try decode(Array(block.readableBytesView), with: &decoder)
                encoder.setPeerLimit(4 * block.readableBytes)
                let again: HTTP2Headers = surely { try decode(encode(headers, with: &encoder), with: &peer) }
                precondition(fields(of: again) == fields(of: headers))
            }
        }

        private static func encode(_ headers: HTTP2Headers, with encoder: inout HPACKEncoder) -> [UInt8] {
            let output = UnsafeMutableRawPointer.allocate(byteCount: encoder.bound(headers), alignment: 1)
            defer { output.deallocate() }
            let start: Int = encoder.encodeUpdates(into: output)
            let count: Int = start + encoder.encode(headers, into: output + start)
            return Array(UnsafeRawBufferPointer(start: output, count: count))
        }

        private static func decode(_ block: [UInt8], with decoder: inout HPACKDecoder) throws -> HTTP2Headers {
            var (headers, rules) = (HTTP2Headers(), HTTP2FieldRules())
            try block.withUnsafeBytes {
                try decoder.decode($0, into: &headers, rules: &rules, maxListBytes: 4096, maxFields: 64)
            }
            _ = rules.verdict(as: .request)
            return headers
        }

        private static func fields(of headers: HTTP2Headers) -> [[UInt8]] {
            (0..<headers.count).flatMap { [Array(headers.nameBytes(at: $0)), Array(headers.valueBytes(at: $0))] }
        }
    }
#endif
