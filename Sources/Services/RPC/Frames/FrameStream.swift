import ApusChannels
import ApusPrimitives
import NIOCore

/// One end of a streaming call. Sending a value uses flow-control credit, which the peer returns as it reads values.
final class FrameStream: RPCStreamPayload {
    /// The initial flow-control credit of each direction, in bytes. While any credit is left, a sender may send a value
    /// of any size, so the credit can become negative.
    static let window = 256 * 1024
    /// The minimum credit that a value costs, in bytes. With this minimum, `window` also limits the number of values.
    static let minCost = 1024

    struct Ended: Error {}

    private struct Credit {
        var ours = window
        var theirs = window
        /// The credit to return to the peer for values that `nextValue` has consumed.
        var owed = 0
    }

    let call: UInt64
    private let isByName: Bool
    private let post: @Sendable (Frame) -> Void
    private let credit = Locked(Credit())
    private let received = ApusChannels.Channel<ByteBuffer>(capacity: window / minCost)
    /// Wakes a sender that waits for credit.
    private let granted = ApusChannels.Channel<Void>(capacity: 1)

    /// - Parameter post: hands a frame to the connection, from any thread.
    init(_ call: UInt64, isByName: Bool, post: @escaping @Sendable (Frame) -> Void) {
        self.isByName = isByName
        (self.call, self.post) = (call, post)
    }

    private static func cost(of value: ByteBuffer) -> Int { max(value.readableBytes, minCost) }

    func next<Value: Decodable>(_ type: Value.Type) async throws -> Value? { try await nextValue()?.decode(type) }

    func nextValue() async throws -> FrameValue? {
        guard let bytes = try await received.receive() else { return nil }
        let due = credit.withLock { credit in
            credit.owed += Self.cost(of: bytes)
            guard credit.owed >= Self.window / 2 else { return 0 }
            credit.theirs += credit.owed
            return exchange(&credit.owed, with: 0)
        }
        if due > 0 { post(Frame(.credit, call, ByteBuffer(integer: UInt32(clamping: due)))) }
        return FrameValue(bytes: bytes)
    }

    func send(_ value: some Encodable) async throws {
        try Task.checkCancellation()
        let bytes = try FrameValue.encode(value, byName: isByName)
        while !granted.isClosed {
            let left = credit.withLock { credit -> Int? in
                guard credit.ours > 0 else { return nil }
                credit.ours -= Self.cost(of: bytes)
                // Post under the lock to keep the values in order. The last value may overdraw the flow-control credit.
                // If it overtook another value, the peer would reject that other value for lack of credit.
                post(Frame(.value, call, bytes))
                return credit.ours
            }
            if let left {
                if left > 0 { _ = granted.trySend(()) }
                return
            }
            try await granted.receive()
        }
        throw Ended()
    }

    func finishSending() { post(Frame(.end, call)) }

    func receive(_ frame: Frame) throws(Problem) {
        switch frame.kind {
        case .value:
            let hadCredit = credit.withLock { credit in
                defer { credit.theirs -= Self.cost(of: frame.payload) }
                return credit.theirs > 0
            }
            guard hadCredit else { throw .badRequest("Call \(call) sent a value without credit.") }
            // Copy the payload, because a slice would retain the whole read buffer.
            _ = received.trySend(frame.payload.withUnsafeReadableBytes { ByteBuffer(bytes: $0) })
        case .credit:
            let amount = frame.payload.peekInteger(as: UInt32.self) ?? 0
            credit.withLock { $0.ours = min($0.ours + Int(amount), Self.window) }
            _ = granted.trySend(())
        default: received.close()
        }
    }

    /// Ends both directions. Values that have already arrived can still be read.
    func end(throwing error: (any Error)?) {
        if let error { received.close(throwing: error) } else { received.close() }
        granted.close()
    }
}
