#if DEBUG
    import NIOCore

    /// Feeds any bytes to one parser, and traps if a property of the result does not hold.
    struct Harness: Sendable {
        /// The error for an input that a harness rejects, where the parser has no error of its own.
        struct Rejected: Error {}

        private struct BadSeed: Error {
            let harness: String
            let index: Int
            let cause: any Error
        }

        static let all: [Harness] = [
            http, hpack, json, gob, protobuf, dns, zone, resp, amqp, cql, promQL, regex, csv,
        ]

        let name: String
        /// Inputs that once failed. The parser may accept or reject them.
        var regressions: [[UInt8]] = []
        /// Returns inputs that the parser must accept.
        let seeds: @Sendable () throws -> [[UInt8]]
        /// Throws if the parser rejects the input.
        let run: @Sendable ([UInt8]) throws -> Void

        /// Fails also if a seed is rejected, because the search would then not get far from it.
        func checkInputs() throws {
            for (index, seed) in try seeds().enumerated() {
                do { try run(seed) } catch { throw BadSeed(harness: name, index: index, cause: error) }
            }
            for input in regressions { try? run(input) }
        }
    }

    func utf8(_ texts: [String]) -> [[UInt8]] { texts.map { Array($0.utf8) } }

    func written(_ write: (inout ByteBuffer) throws -> Void) rethrows -> [UInt8] {
        var buffer = ByteBuffer()
        try write(&buffer)
        return Array(buffer.readableBytesView)
    }

    /// Returns the result of a step that must not fail, such as reading what we have written.
    func surely<Value>(file: StaticString = #fileID, line: UInt = #line, _ step: () throws -> Value) -> Value {
        do { return try step() } catch { preconditionFailure("\(error)", file: file, line: line) }
    }

    /// Reads a stream whole, and in chunks of 1 to 16 bytes. Both ways must give the same messages and outcome.
    func readSplit<Message: Equatable>(_ input: [UInt8], _ read: ([ByteBuffer], inout [Message]) throws -> Void) throws
    {
        let size: Int = 1 + input.count % 16
        let chunks = stride(from: 0, to: input.count, by: size).map { ByteBuffer(bytes: input[$0...].prefix(size)) }
        var (whole, split) = ([Message](), [Message]())
        let isAccepted: Bool = (try? read(chunks, &split)) != nil
        let result = Result { try read([ByteBuffer(bytes: input)], &whole) }
        precondition(whole == split && isAccepted == ((try? result.get()) != nil), "splitting changes the result")
        try result.get()
        if whole.isEmpty { throw Harness.Rejected() }
    }
#endif
