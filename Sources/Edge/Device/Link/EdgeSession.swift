package import ApusFleet
package import ApusPrimitives
import NIOCore

/// The server's side of one connection from the tier below.
package final class EdgeSession: Sendable {
    package typealias Handler =
        @Sendable (_ session: EdgeSession, _ peer: EdgeCredential, EdgeCall, ByteReader) async throws -> [UInt8]

    private struct State {
        var peer: EdgeCredential?
        var health: NodeHealth?
        var sent = FleetCopy.Sent()
        var calls = 0
        var timer: Scheduled<Void>?
    }

    let channel: any Channel
    private let state = Locked(State())

    init(_ channel: any Channel) {
        self.channel = channel
        channel.closeFuture.whenComplete { _ in self.state.withLock { $0.timer.take() }?.cancel() }
    }

    /// The peer's credential; nil until it has authenticated.
    var peer: EdgeCredential? { state.withLock { $0.peer } }

    /// The peer's name and health; nil before its first sync.
    package var report: (name: String, health: NodeHealth)? {
        state.withLock { state in state.peer.flatMap { peer in state.health.map { (peer.name, $0) } } }
    }

    /// Closes the connection after `limit`, unless this is called again before then.
    package func expect(within limit: Duration) {
        let timer = channel.eventLoop.scheduleTask(in: TimeAmount(limit)) { [channel] in channel.close(promise: nil) }
        state.withLock { exchange(&$0.timer, with: timer) }?.cancel()
    }

    /// Applies the health changes in a sync request, and returns the peer's complete health.
    package func hear(_ request: inout ByteReader) throws -> NodeHealth {
        try state.withLock { state in
            var health = state.health ?? NodeHealth()
            try health.update(from: &request)
            state.health = health
            return health
        }
    }

    /// Returns the response to a sync, which includes the interval until the next one.
    package func offer(_ copy: FleetCopy, to health: NodeHealth, isChosen: Bool, interval: Duration) -> [UInt8] {
        expect(within: interval * 3 + .seconds(5))
        var sent = state.withLock { $0.sent }
        let offer = copy.offer(to: health, isChosen: isChosen, sent: &sent)
        state.withLock { $0.sent = sent }
        return ByteWriter.bytes {
            $0.write(span: interval)
            offer.write(to: &$0)
        }
    }

    /// - Parameter authorize: is called once the peer has authenticated, and throws to reject it.
    func receive(
        _ id: UInt32, _ payload: [UInt8], as own: EdgeCredential, authorize: (EdgeCredential) throws -> Void,
        _ handle: @escaping Handler
    ) {
        let (peer, calls) = state.withLock { state in
            state.calls += 1
            return (state.peer, state.calls)
        }
        guard calls <= 2 * EdgeLink.maxCalls else { return channel.close(promise: nil) }
        guard let peer else { return respond(id, Result { try greet(payload, as: own, authorize: authorize) }) }
        Task {
            do {
                var request = ByteReader(payload)
                let call: EdgeCall = try request.readCase()
                respond(id, .success(try await handle(self, peer, call, request)))
            } catch {
                respond(id, .failure(error))
            }
        }
    }

    private func greet(_ payload: [UInt8], as own: EdgeCredential, authorize: (EdgeCredential) throws -> Void) throws
        -> [UInt8]
    {
        var request = ByteReader(payload)
        guard try request.readCase() == EdgeCall.hello, try request.readCount() == EdgeWire.version else {
            throw EdgeError(.invalid, "expected the handshake of protocol version \(EdgeWire.version)")
        }
        let peer = try own.authenticate(request.readString(), proof: request.readBlob())
        try authorize(peer)
        state.withLock { $0.peer = peer }
        return []
    }

    /// A call counts as pending until its response is written, so a peer that does not read is disconnected.
    private func respond(_ id: UInt32, _ outcome: Result<[UInt8], any Error>) {
        let payload = ByteWriter.bytes { writer in
            switch outcome {
            case .success(let bytes):
                writer.write(flag: false)
                writer.write(raw: bytes)
            case .failure(let error):
                let known =
                    error as? EdgeError
                    ?? EdgeError(error is ByteReader.Malformed ? .invalid : .unavailable, ErrorText.describe(error))
                writer.write(flag: true)
                writer.write(known.code.rawValue)
                writer.write(known.message)
            }
        }
        channel.writeAndFlush(EdgeWire.frame(id, payload)).whenComplete { _ in self.state.withLock { $0.calls -= 1 } }
    }
}
