import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSiteHealth

/// Carries calls to one site endpoint, and reconnects if the connection is lost. Probes use separate connections.
final class EndpointLink: Sendable {
    /// If a call fails after waiting at least this long, and no other call on its connection got a response meanwhile,
    /// the connection is presumed dead and is replaced.
    private static let suspectAfter = Duration.seconds(2)

    private let dialer: LinkDialer
    /// The open connections, oldest first. The newest takes new calls, and the others only finish their running calls.
    private let connections = Locked<[LinkConnection]>([])

    init(_ dialer: LinkDialer) { self.dialer = dialer }

    var endpoint: SiteEndpointID { dialer.endpoint }
    var address: SiteAddress { dialer.address }

    func connect() -> LinkConnection { LinkConnection(dialer) }

    /// Calls `method` on the current connection. Throws the same errors as `LinkConnection.call`.
    func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output {
        let connection = current()
        let (start, responses) = (TimeSource.continuous.now(), connection.responses)
        defer {
            if connection.responses == responses, TimeSource.continuous.now() - start >= Self.suspectAfter {
                connection.retire()
            }
        }
        return try await connection.call(method, input)
    }

    /// Connects in advance, so that the first call does not wait the three round trips that connecting takes.
    func prepare() { current().open() }

    /// Makes later calls use a new connection. Calls in flight finish on the old one.
    func renew() { connections.withLock { $0.last }?.retire() }

    /// Closes all connections, which fails the calls in flight. Later calls get a new connection.
    func close() async {
        for connection in connections.withLock({ exchange(&$0, with: []) }) { await connection.close() }
    }

    private func current() -> LinkConnection {
        let known = connections.withLock { $0 }
        if let last = known.last, last.takesCalls { return last }
        let (finished, fresh) = (known.filter { !$0.isBusy }, connect())
        let current = connections.withLock { connections in
            if let last = connections.last, last !== known.last { return last }
            connections = connections.filter { old in !finished.contains { $0 === old } } + [fresh]
            return fresh
        }
        if current !== fresh { fresh.retire() }
        return current
    }
}
