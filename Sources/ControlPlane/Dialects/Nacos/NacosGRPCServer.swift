import ApusChannels
import ApusConfig
import ApusCoordination
import ApusGRPC
import ApusHosting
import ApusJSON
import ApusPrimitives
import NIOCore
import ServiceLifecycle

/// Nacos's gRPC port. A client opens one stream, which stands for its connection and carries the pushes, and makes unary
/// calls beside it.
final class NacosGRPCServer: Service {
    /// The offset from the HTTP port, which the SDKs assume.
    static let portOffset = 1000
    /// The maximum closed connections whose instances await removal. The instances of further ones expire instead.
    private static let maximumDepartures = 10_000
    /// Error codes of Nacos; the first makes a client connect again.
    private static let unregistered = 301
    private static let noHandler = 302
    private static let abilities: JSONValue = [
        "supportPersistentInstanceByGrpc": true, "fuzzyWatch": false, "lock": false, "mcp": false, "agent": false,
    ]

    private let context: DialectContext
    private let naming: NacosNaming
    /// The connections by their `GRPCPeer`, which is unique to a TCP connection.
    private let connections = Locked<[ObjectIdentifier: NacosConnection]>([:])
    /// Closed connections, cleaned up by a separate task because a stream's own task is cancelled when it ends.
    private let departures = ApusChannels.Channel<NacosConnection>(capacity: maximumDepartures)
    private let stopping = Signal<Void>()

    init(_ context: DialectContext, naming: NacosNaming) {
        self.context = context
        self.naming = naming
    }

    func run() async throws {
        let server = try await server()
        try await withGracefulShutdownHandler {
            async let _ = removeDeparted()
            try await server.run()
        } onGracefulShutdown: {
            // Instances outlive this server, so that their clients can move to another without a gap.
            self.departures.close()
            self.stopping.send()
        }
    }

    private func server() async throws -> GRPCServer {
        let port = try await context.address.value.port + Self.portOffset
        guard port <= UInt16.max else {
            throw GRPCError(.invalidArgument, "Nacos's gRPC port would be \(port): choose a lower HTTP port")
        }
        var settings = GRPCServerSettings(host: context.settings.host, port: port)
        // A client that vanishes without closing its connection is noticed after the sum of these two.
        settings.keepaliveInterval = .seconds(10)
        settings.keepaliveTimeout = .seconds(20)
        settings.minimumPingInterval = .seconds(1)
        settings.permitsPingsWithoutCalls = true
        settings.drainTimeout = .seconds(2)
        let calls = GRPCService("Request") { $0.unary("request") { try await self.respond($0, from: $1.head.peer) } }
        let streams = GRPCService("BiRequestStream") {
            $0.bidirectional("requestBiStream") { try await self.serve($0, $1, to: $2.head.peer) }
        }
        return GRPCServer(services: [calls, streams], settings: settings, logger: context.logger)
    }

    private func respond(_ request: NacosPayload, from peer: GRPCPeer) async throws -> NacosPayload {
        if request.type == "ServerCheckRequest" {
            let id = JSONValue.string(peer.address?.description ?? "")
            return .success("ServerCheckResponse", ["connectionId": id, "supportAbilityNegotiation": true])
        }
        func rejection(_ kind: NacosRequestKind? = nil, code: Int, _ reason: String) -> NacosPayload {
            context.rejections.record(
                request.type, route: kind?.rawValue ?? "gRPC", status: "\(code)", reason: reason,
                client: peer.address?.ipAddress)
            return .failure(kind?.failureType ?? "ErrorResponse", code: code, reason)
        }
        guard let kind = NacosRequestKind(rawValue: request.type) else {
            return rejection(code: Self.noHandler, "\(request.type) is not supported by Apus.")
        }
        guard let connection = connections.withLock({ $0[ObjectIdentifier(peer)] }) else {
            return rejection(code: Self.unregistered, "The connection is not set up.")
        }
        do {
            return .success(kind.responseType, try await connection.respond(kind, request))
        } catch {
            guard let problem = Problem(forNacos: error) else { throw error }
            return rejection(kind, code: problem.status, problem.detail ?? problem.title)
        }
    }

    private func serve(
        _ requests: GRPCMessages<NacosPayload>, _ pushes: GRPCMessageWriter<NacosPayload>, to peer: GRPCPeer
    ) async throws {
        guard let setup = try await requests.next(), setup.type == "ConnectionSetupRequest",
            let connection = try? NacosConnection(
                setup: setup, address: peer.address?.ipAddress ?? "anonymous", naming: naming, manager: context.config)
        else { throw GRPCError(.invalidArgument, "the stream must begin with a valid ConnectionSetupRequest") }
        try connections.withLock { all in
            guard all[ObjectIdentifier(peer)] == nil else {
                throw GRPCError(.alreadyExists, "the connection has a stream")
            }
            all[ObjectIdentifier(peer)] = connection
        }
        defer {
            connections.withLock { $0[ObjectIdentifier(peer)] = nil }
            _ = departures.trySend(connection)
        }
        // Clients that announce no abilities do not know this message.
        if try setup.fields()["abilityTable"] != .null {
            try await pushes.send(NacosPayload("SetupAckRequest", ["abilityTable": Self.abilities]))
        }
        try await attend(to: connection, requests, pushes)
    }

    /// Serves the stream until either side ends it. Pushes are created only when they can be sent, so none queue up.
    private func attend(
        to connection: NacosConnection, _ acknowledgements: GRPCMessages<NacosPayload>,
        _ pushes: GRPCMessageWriter<NacosPayload>
    ) async throws {
        try await withThrowingTaskGroup(of: Void.self) { [context, stopping] group in
            group.addTask { for try await _ in acknowledgements {} }
            group.addTask {
                for await _ in context.catalog.changes() {
                    for push in connection.namingPushes() { try await pushes.send(push) }
                }
            }
            group.addTask {
                for await _ in context.config.changes() {
                    for push in connection.configPushes(reminding: false) { try await pushes.send(push) }
                }
            }
            group.addTask {
                while true {
                    try await context.time.sleep(for: .milliseconds(NacosInstance.heartbeatMilliseconds))
                    // The catalog logs an outage of the store, and the next round tries again.
                    try? await connection.renewInstances()
                    for push in connection.configPushes(reminding: true) { try await pushes.send(push) }
                }
            }
            group.addTask {
                try await stopping.value
                throw GRPCError(.unavailable, "the server is stopping")
            }
            defer { group.cancelAll() }
            try await group.next()
        }
    }

    private func removeDeparted() async {
        while let connection = try? await departures.receive() {
            // Instances that cannot be removed now expire later.
            try? await connection.releaseInstances()
        }
    }
}

extension NacosPayload {
    fileprivate static func success(_ type: String, _ members: [String: JSONValue]) -> NacosPayload {
        NacosPayload(type, members.merging(["resultCode": 200, "errorCode": 0]) { $1 })
    }

    fileprivate static func failure(_ type: String, code: Int, _ message: String) -> NacosPayload {
        NacosPayload(type, ["resultCode": 500, "errorCode": .int(code), "message": .string(message)])
    }
}
