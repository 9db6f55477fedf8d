import ApusPrimitives
import NIOCore
import NIOHTTP1

/// Writes a streaming response as lines of JSON. Only one task may write at a time.
final class GatewayStream: Sendable {
    private struct State {
        var hasBegun = false
        var isBroken = false
    }

    private let replier: HTTPReplier
    private let state = Locked(State())

    init(_ replier: HTTPReplier) {
        self.replier = replier
    }

    var isBroken: Bool { state.withLock { $0.isBroken } }

    func send(_ json: ByteBuffer) async throws {
        var line = ByteBuffer(string: "{\"result\":")
        var json = json
        line.writeBuffer(&json)
        line.writeString("}\n")
        do {
            try await begin()
            try await replier.write(line)
        } catch {
            state.withLock { $0.isBroken = true }
            throw error
        }
    }

    func fail(_ error: JSONGatewayError) async throws {
        guard state.withLock({ $0.hasBegun }) else { return try await replier.send(error.response) }
        try await replier.write(ByteBuffer(string: error.line))
        try await replier.end()
    }

    func end() async throws {
        try await begin()
        try await replier.end()
    }

    private func begin() async throws {
        guard state.withLock({ !exchange(&$0.hasBegun, with: true) }) else { return }
        try await replier.begin(
            .ok, ["Content-Type": "application/json", "Grpc-Metadata-Content-Type": "application/grpc"])
    }
}
