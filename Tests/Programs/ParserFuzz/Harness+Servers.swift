#if DEBUG
    @testable import ApusCassandra
    import ApusMessaging
    import ApusPrimitives
    @testable import ApusRabbitMQ
    @testable import ApusRedis
    import Logging
    import NIOCore
    import NIOEmbedded

    extension Harness {
        /// Replies are compared by their hashes, because NaN does not equal itself.
        static let resp = Harness(name: "resp") {
            utf8([
                "+OK\r\n-MOVED 1 h:2\r\n:-12\r\n$-1\r\n", "*2\r\n$3\r\nabc\r\n*1\r\n_\r\n", ">2\r\n#t\r\n(123\r\n",
                "|1\r\n+a\r\n,1.5e3\r\n%1\r\n=6\r\ntxt:ab\r\n~1\r\n!3\r\nERR\r\n",
            ])
        } run: { input in
            try readSplit(input) { (chunks: [ByteBuffer], replies: inout [Int]) in
                var (decoder, bytes, position) = (RESPDecoder(maxBytes: 1000), [UInt8](), 0)
                for chunk in chunks {
                    bytes += chunk.readableBytesView
                    while let reply = try bytes.withUnsafeBytes({ try decoder.next(in: $0, at: &position) }) {
                        _ = try? reply.value.fields()
                        replies.append(reply.value.hashValue)
                    }
                }
            }
        }

        private static let broker: AMQPAddress = surely { try AMQPAddress("amqp://example.test") }

        /// The frames go to the handler of a connection that has one channel and no socket.
        static let amqp = Harness(name: "amqp") {
            var content = AMQPContent()
            (content.id, content.body) = ("id", [1, 2, 3])
            content.headers = ["content-type": "a/b", "apus-time-ms": .integer(1), "t": .table(["f": .flag(true)])]
            let notFound: [AMQPArgument] = [.short(404), .name("gone"), .name("topic")]
            let methods: [(AMQPMethod, [AMQPArgument], UInt16)] = [
                (.start, [.short(9), .table(content.headers), .longText("AMQPLAIN PLAIN")], 0),
                (.tune, [.short(10), .long(4096), .short(1)], 0), (.blocked, [.name("disk")], 0), (.close, notFound, 0),
                (.deliver, [.name("c"), .tag(1), .bits(0), .name("topic")], 1), (.returned, notFound, 1),
                (.ack, [.tag(1), .bits(1)], 1), (.closeChannel, notFound, 1),
            ]
            return methods.map { method, arguments, channel in
                written { buffer in
                    buffer.write(method, arguments, on: channel)
                    if channel == 1 { content.write(to: &buffer, on: 1, isMandatory: false, frameBytes: 10) }
                }
            }
        } run: { input in
            let logger = Logger(label: "fuzz") { _ in SwiftLogNoOpLogHandler() }
            let handler = AMQPHandler(broker.hosts[0], of: broker, logger: logger)
            handler.channels[1] = AMQPChannelState(failure: Locked(nil)) { event in
                guard let content = try? event.get().content else { return }
                _ = (content.delivery(partition: 0, attempts: 1, number: 1), content.byteCount)
                var table = ByteBuffer()
                table.write(content.headers)
                _ = surely { try table.table() }
            }
            handler.channels[1]?.expectConfirm(of: "id", in: AMQPChannelState.Batch { _ in })
            let connection = EmbeddedChannel(handler: handler)
            defer { _ = try? connection.finish() }
            var buffer = ByteBuffer(bytes: input)
            while let frame = try AMQPFrame.Decoder().decode(buffer: &buffer) { try connection.writeInbound(frame) }
            if handler.status.withLock({ $0.failure?.message.hasSuffix("AMQP 0-9-1") }) == true { throw Rejected() }
        }

        static let cql = Harness(name: "cql") {
            let number: CQLValue = .integer(7)
            let cells: [(type: [UInt8], value: CQLValue)] = [
                ([0, 0x0D], .text("a")), ([0, 0x06], number), ([0, 0x07], .double(1)),
                ([0, 0x10], .inet([1, 2, 3, 4])), ([0, 0x15], .duration(months: 1, days: 200, nanoseconds: 1 << 40)),
                ([0, 0x20, 0, 0x02], .list([number])), ([0, 0x22, 0, 0x06], .set([number, .integer(300)])),
                ([0, 0x21, 0, 0x0E, 0, 0x13], .map([CQLValue.Entry(number, number)])),
                ([0, 0x22, 0, 0x31, 0, 2, 0, 0x09, 0, 0x04], .set([.tuple([number, .null])])),
                ([0, 0x30, 0, 0, 0, 1, 0x75, 0, 1, 0, 1, 0x66, 0, 0x14], .userType(["f": number])),
            ]
            let column: [UInt8] = [0, 1, 0x6B, 0, 1, 0x74, 0, 1, 0x63]
            let rows: [[UInt8]] = try cells.map { cell in
                var reader = CQLReader(ByteBuffer(bytes: cell.type))
                let value: [UInt8] = try written { try cell.value.write(as: CQLType(from: &reader), to: &$0) }
                return reply(.result, [integers(2, 1, 1), column, cell.type, integers(1), value])
            }
            return rows + [
                reply(.result, [integers(4), [0, 1, 9], integers(1, 1, 1), [0, 0], column, [0, 0x0C]]),
                reply(.error, [integers(0x1100), [0, 1, 0x65, 0, 4], integers(1, 2), [0, 3], Array("CAS".utf8)]),
                reply(.event, [[0, 13], Array("SCHEMA_CHANGE".utf8)]),
            ]
        } run: { input in
            var buffer = ByteBuffer(bytes: input)
            guard var (_, frame) = try CQLFrame.take(from: &buffer, maxBytes: 4096) else { throw Rejected() }
            // Otherwise every insertion would need a matching change of the frame's length.
            frame.body.writeImmutableBuffer(buffer)
            let response: CQLResponse? = frame.opcode == .error ? try? CQLResponse(frame) : try CQLResponse(frame)
            guard case .result(let result) = response else { return }
            for row in result.rows {
                for (column, value) in zip(row.columns, row.values) {
                    var reader = CQLReader(ByteBuffer(bytes: try written { try value.write(as: column.type, to: &$0) }))
                    _ = surely { try CQLValue(column.type, from: &reader) }
                    precondition(reader.remaining == 0)
                }
            }
        }

        private static func integers(_ numbers: Int32...) -> [UInt8] {
            written { for number in numbers { $0.writeInteger(number) } }
        }

        private static func reply(_ opcode: CQLFrame.Opcode, _ parts: [[UInt8]]) -> [UInt8] {
            let frame = CQLFrame(opcode: opcode, body: ByteBuffer(bytes: parts.joined()))
            return [0x84] + written { frame.write(stream: 1, to: &$0) }.dropFirst()
        }
    }
#endif
