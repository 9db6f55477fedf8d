import ApusAuthorization
import ApusCoordination
import ApusGRPC
import ApusNet
import ApusPrimitives
import ApusRPC
import ApusResilience
import AsyncHTTPClient
import Foundation
import Logging
import NIOCore
import NIOHTTP1

/// Calls the external authorization services of a workload. A provider is looked up in the registry, where an instance
/// with an identity is called by mutual TLS, and otherwise in DNS.
final class ProviderClient: Sendable {
    private struct Endpoint: Hashable {
        let address: HostPort
        let peer: PeerTLS.Key?
        let isGRPC: Bool
    }

    private enum Connection: Sendable {
        case http(HTTPClient)
        case grpc(GRPCClient)

        func close() {
            switch self {
            case .http(let client): client.shutdown { _ in withExtendedLifetime(client) {} }
            case .grpc(let client): Task { await client.stop() }
            }
        }
    }

    /// Beyond this many endpoints, the least recently used one is closed.
    private static let maxEndpoints: Int = 64
    private static let maxAttempts: Int = 2
    private static let connectTimeout: TimeAmount = .seconds(3)
    private static let maxConnectionsPerEndpoint: Int = 512

    /// The workload's identity, once it is a member of the mesh.
    let tls: Locked<MutualTLS?> = Locked(nil)
    private let directory: ServiceDirectory?
    private let isNeeded: Signal<Void> = Signal()
    private let namespace: String
    private let connections: Locked<[(endpoint: Endpoint, connection: Connection)]> = Locked([])

    init(store: (any CoordinationStore)?, namespace: String, logger: Logger) {
        directory = store.map { ServiceDirectory(store: $0, logger: logger) }
        self.namespace = namespace
    }

    deinit {
        for entry in connections.withLock({ $0 }) { entry.connection.close() }
    }

    /// Watches the registry, but only from the first check on, so that workloads without checks have no overhead.
    func run() async throws {
        try await directory?.run(after: isNeeded)
    }

    /// - Throws: if the provider has failed or timed out.
    func ask(_ provider: ExtensionProvider, _ message: ExternalCheck.Message, about subject: ExternalCheck.Subject)
        async throws -> ExternalDecision
    {
        try await Deadline.within(provider.check.timeout) {
            var failure: any Error = MeshError("no instance of \(provider.host) speaks gRPC")
            for instance in try await self.instances(of: provider).shuffled().prefix(Self.maxAttempts) {
                do {
                    return try await self.ask(instance, provider.check, message, about: subject)
                } catch {
                    try Task.checkCancellation()
                    failure = error
                }
            }
            throw failure
        }
    }

    private func instances(of provider: ExtensionProvider) async throws -> [ServiceInstance] {
        let fixed = [
            ServiceInstance(service: provider.host, id: provider.name, host: provider.host, port: provider.port)
        ]
        guard let directory, IPAddress(provider.host) == nil, provider.host != "localhost" else { return fixed }
        isNeeded.send()
        try await directory.waitUntilReady()
        var found = directory.instances(of: provider.host)
        let labels = provider.host.split(separator: ".").map(String.init)
        if labels.count <= 2 || labels[2] == "svc" {
            // A service of the same name in another namespace must not be used as the provider.
            let wanted = labels.dropFirst().first ?? provider.namespace ?? namespace
            found = (found.isEmpty ? directory.instances(of: labels[0]) : found).filter {
                $0.metadata[MutualTLS.metadataKey]?.contains("/ns/\(wanted)/")
                    ?? (wanted == namespace || !found.isEmpty)
            }
        }
        guard !found.isEmpty else { return fixed }
        return found.filter { provider.check.style != .envoyGRPC || RPCWire.grpc.port(of: $0) != nil }
    }

    private func ask(
        _ instance: ServiceInstance, _ check: ExternalCheck, _ message: ExternalCheck.Message,
        about subject: ExternalCheck.Subject
    ) async throws -> ExternalDecision {
        let isGRPC = check.style == .envoyGRPC
        let address = HostPort(
            host: instance.host, port: (isGRPC ? RPCWire.grpc.port(of: instance) : nil) ?? instance.port)
        let mesh = try PeerTLS(
            to: instance.service, isGRPC ? .rpc : .http, metadata: instance.metadata, mesh: tls.withLock { $0 },
            secret: nil)
        switch try connection(to: Endpoint(address: address, peer: mesh?.key, isGRPC: isGRPC), mesh) {
        case .grpc(let client):
            let response = try await client.unary(
                raw: String(message.target.dropFirst()), ByteBuffer(bytes: message.body))
            guard let decision = check.decision(checkResponse: Array(response.readableBytesView), about: subject) else {
                throw MeshError("the response is not a CheckResponse")
            }
            return decision
        case .http(let client):
            // `ServiceRequest` escapes whatever is invalid in a URL, so a caller cannot make the check fail.
            var request = HTTPClientRequest(
                url: "http://\(address)\(ServiceRequest(message.method, message.target).target)")
            request.method = HTTPMethod(rawValue: message.method)
            request.headers = HTTPHeaders(message.headers.map { ($0.name, $0.value) })
            if let host = message.host, !host.isEmpty { request.headers.add(name: "host", value: host) }
            let response = try await client.execute(request, timeout: TimeAmount(check.timeout))
            let body = try? await response.body.collect(upTo: ExternalCheck.maxResponseBytes)
            let headers = response.headers.map {
                ExternalCheck.Header(name: $0.name.lowercased(), value: $0.value.trimmingCharacters(in: .whitespaces))
            }
            let status = Int(response.status.code)
            guard
                let decision = check.decision(
                    status: status, headers: headers, body: body.map { Array($0.readableBytesView) } ?? [])
            else { throw MeshError("it responded with status \(status)") }
            return decision
        }
    }

    private func connection(to endpoint: Endpoint, _ mesh: PeerTLS?) throws -> Connection {
        try connections.withLock { all in
            let known = all.firstIndex { $0.endpoint == endpoint }.map { all.remove(at: $0).connection }
            let connection = try known ?? Self.open(endpoint, mesh)
            all.append((endpoint, connection))
            if all.count > Self.maxEndpoints { all.removeFirst().connection.close() }
            return connection
        }
    }

    private static func open(_ endpoint: Endpoint, _ mesh: PeerTLS?) throws -> Connection {
        if endpoint.isGRPC {
            var settings = GRPCClientSettings()
            settings.peerTLS = mesh
            settings.maxReceiveBytes = ExternalCheck.maxResponseBytes
            settings.backoff = ConnectionBackoff(
                initial: .milliseconds(50), maximum: .milliseconds(500), minimumConnectTimeout: .seconds(1))
            return .grpc(
                try GRPCClient([.host(endpoint.address.host, port: endpoint.address.port)], settings: settings))
        }
        let client = HTTPClient.make { configuration in
            configuration.httpVersion = .http1Only
            configuration.timeout.connect = connectTimeout
            // Node.js closes idle connections after 5 seconds. Close earlier, so that no check races with that.
            configuration.connectionPool.idleTimeout = .seconds(4)
            configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = maxConnectionsPerEndpoint
            if let mesh { configuration.http1_1ConnectionDebugInitializer = { mesh.secure($0) } }
        }
        return .http(client)
    }
}
