import ApusChannels
import ApusPrimitives
import ApusRPC
import ApusResilience

/// The calling side of one encrypted connection to an endpoint. Its owner must close it.
final class LinkConnection: Sendable {
    private struct State {
        var opening: Task<Void, Never>?
        var client: FrameClient?
        var calls = 0
        var responses = 0
        var isRetired = false
        var isClosed = false
    }

    private static let openingTimeout = Duration.seconds(10)

    private let dialer: LinkDialer
    private let transport = Signal<TLSTransport>()
    private let state = Locked(State())

    init(_ dialer: LinkDialer) { self.dialer = dialer }

    var takesCalls: Bool {
        let (client, isRetired) = state.withLock { ($0.client, $0.isRetired) }
        return !isRetired && client?.takesCalls != false
    }

    var isBusy: Bool { state.withLock { $0.calls > 0 } }
    var responses: Int { state.withLock { $0.responses } }

    /// Starts connecting, unless already started. The task is detached, so that an RPC's timeout does not cancel it.
    func open() {
        state.withLock { state in
            guard state.opening == nil, !state.isClosed else { return }
            state.opening = Task.detached { [self] in await connect() }
        }
    }

    /// Waits for the handshake. Throws `LinkFailure` or `CancellationError`.
    @discardableResult func opened() async throws -> TLSTransport {
        open()
        return try await transport.value
    }

    /// - Throws: The endpoint's `Problem`; a `Problem` 413 (too large) or 504 (timeout); `LinkFailure`;
    ///   `CancellationError`.
    func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output {
        var message = ByteWriter()
        message.write(method.signature.name)
        message.write(raw: try LinkMessage.encode(input))
        state.withLock { $0.calls += 1 }
        defer {
            state.withLock { $0.calls -= 1 }
            closeIfDone()
        }
        let transport = try await opened()
        guard transport.client.takesCalls else {
            throw LinkFailure.notSent("has closed the connection", at: dialer.address)
        }
        let response = try await transport.send(message.bytes)
        state.withLock { $0.responses += 1 }
        return try LinkMessage.decode(LinkMessage.output(of: response), blaming: 502)
    }

    /// Takes no more calls, and closes the connection once the calls in flight have completed.
    func retire() {
        state.withLock { $0.isRetired = true }
        closeIfDone()
    }

    /// Closes immediately, which fails the calls in flight.
    func close() async {
        let (opening, client) = state.withLock { state in
            (state.isRetired, state.isClosed) = (true, true)
            return (state.opening, state.client)
        }
        opening?.cancel()
        transport.fail(LinkFailure.silent(dialer.address))
        await client?.close()
    }

    private func closeIfDone() {
        if state.withLock({ $0.isRetired && $0.calls == 0 }) { Task.detached { [self] in await close() } }
    }

    private func connect() async {
        do {
            let opened = try await Deadline.within(Self.openingTimeout) { [dialer] in try await dialer.connect() }
            let isClosed = state.withLock { state in
                state.client = opened.client
                return state.isClosed
            }
            if isClosed { await opened.client.close() } else { transport.send(opened) }
        } catch {
            state.withLock { $0.isRetired = true }
            transport.fail(error as? LinkFailure ?? .silent(dialer.address))
        }
    }
}
