import ApusChannels
import ApusCoordination
import ApusGRPC
import ApusObservability
import ApusPrimitives
import ApusSecurity
import Foundation
public import Logging
import NIOCore
import NIOPosix
public import ServiceLifecycle

/// Serves the SPIFFE Workload API on a Unix socket, which streams a workload's certificate and key, and each renewal.
/// Clients find it by `SPIFFE_ENDPOINT_SOCKET=unix:///path`. The JWT-SVID methods return UNIMPLEMENTED.
public final class WorkloadAPIServer: Service {
    private let socket: String
    private let isShared: Bool
    private let server: GRPCServer
    private let listening = Signal<Void>()

    /// - Parameter users: the Unix users who may have the key, besides that of this process.
    public init(
        identity: WorkloadIdentity, socket: String, users: Set<UInt32> = [],
        logger: Logger = Logger(label: "apus.mesh.workload-api")
    ) {
        let allowed = users.union([geteuid()])
        let methods: [(String, @Sendable (WorkloadCertificate) -> [UInt8])] = [
            ("FetchX509SVID", Self.svidResponse), ("FetchX509Bundles", Self.bundlesResponse),
        ]
        let service = GRPCService("SpiffeWorkloadAPI") { service in
            for (name, response) in methods {
                service.stream(raw: name) { _, replies, call in
                    try Self.admit(call.head, users: allowed)
                    try await Self.follow(identity, as: response, to: replies)
                }
            }
        }
        var settings = GRPCServerSettings()
        (settings.unixSocketPath, settings.eventLoopGroup) = (socket, MultiThreadedEventLoopGroup.singleton)
        // The streams never end on their own, so there is nothing to drain.
        (settings.drainTimeout, settings.maxReceiveBytes) = (.zero, AuthorityProtocol.maxMessageBytes)
        server = GRPCServer(services: [service], settings: settings, logger: logger.lateBound)
        (self.socket, isShared) = (socket, allowed.count > 1)
    }

    /// - Throws: the error that prevented it from listening, or `CancellationError`.
    public func waitUntilListening() async throws {
        try await listening.value
    }

    /// Serves until graceful shutdown or cancellation.
    ///
    /// - Throws: when it cannot listen.
    public func run() async throws {
        do {
            try UnixSocketFile.prepare(socket)
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await self.server.run() }
                _ = try await server.boundAddress
                try UnixSocketFile.open(socket, toEveryone: isShared)
                listening.send(())
                try await group.waitForAll()
            }
        } catch {
            listening.fail(error)
            throw error
        }
    }

    /// Checks the caller as the SPIFFE Workload Endpoint standard requires in sections 3, 5 and 6.
    static func admit(_ head: GRPCRequestHead, users: Set<UInt32>) throws {
        guard head.text("workload.spiffe.io") == "true" else {
            throw GRPCError(.invalidArgument, "the request lacks the header workload.spiffe.io: true")
        }
        guard let user = head.peer.unixUser, users.contains(user) else {
            let name = head.peer.unixUser.map { "Unix user \($0)" } ?? "an unknown user"
            throw GRPCError(.permissionDenied, "this socket has no identity for \(name)")
        }
    }

    private static func follow(
        _ identity: WorkloadIdentity, as response: (WorkloadCertificate) -> [UInt8],
        to replies: GRPCMessageWriter<ByteBuffer>
    ) async throws {
        var sent: [UInt8]?
        for await _ in ChangeNotices(of: identity.changes) {
            guard let certificate = identity.certificate, certificate.expires >= Date(seconds: identity.clock.seconds)
            else {
                throw GRPCError(.unavailable, "the workload has no valid certificate at the moment; try again")
            }
            let message = response(certificate)
            if message != sent { try await replies.send(ByteBuffer(bytes: message)) }
            sent = message
        }
    }

    /// X509SVIDResponse with one X509SVID: `spiffe_id`, `x509_svid`, `x509_svid_key`, `bundle`.
    @Sendable private static func svidResponse(_ certificate: WorkloadCertificate) -> [UInt8] {
        ProtobufBuilder.bytes { response in
            response.message(1) { svid in
                svid.string(1, certificate.id.description)
                svid.bytes(2, Array(certificate.chain.joined()))
                svid.bytes(3, Array(certificate.key))
                svid.bytes(4, Array(certificate.roots.joined()))
            }
        }
    }

    /// X509BundlesResponse with one entry in the map `bundles`.
    @Sendable private static func bundlesResponse(_ certificate: WorkloadCertificate) -> [UInt8] {
        ProtobufBuilder.bytes { response in
            response.message(2) { entry in
                entry.string(1, "spiffe://\(certificate.id.trustDomain)")
                entry.bytes(2, Array(certificate.roots.joined()))
            }
        }
    }
}
