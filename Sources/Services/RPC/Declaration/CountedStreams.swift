import ApusPrimitives

/// Wraps the streams of a call, and checks that a non-streaming input or output consists of exactly one value.
struct CountedStreams: Sendable {
    let payload: any RPCStreamPayload
    let streaming: RPCSignature.Streaming
    private let counts = Locked((received: 0, sent: 0))

    func next<Value: Decodable>(_ type: Value.Type) async throws -> Value? {
        let value = try await payload.next(type)
        guard streaming == .output else { return value }
        let received = counts.withLock { counts in
            if value != nil { counts.received += 1 }
            return counts.received
        }
        guard received == 1 else {
            throw Problem.badRequest("This method takes one message, not \(received == 0 ? "none" : "several").")
        }
        return value
    }

    func send(_ value: some Encodable) async throws {
        counts.withLock { $0.sent += 1 }
        try checkResponseCount()
        try await payload.send(value)
    }

    func checkResponseCount() throws {
        guard streaming == .input, counts.withLock({ $0.sent }) != 1 else { return }
        throw Problem(status: 500, detail: "The method must send one response.")
    }
}
