public import ApusHTTP
import ApusPrimitives
public import ApusRPC
import NIOCore
import NIOPosix

/// Another place that has a replica of a `CRDTStore`.
public struct CRDTPeer: Sendable {
    /// How far this place has come in the peer's changes is kept under it; with a new one, it reads all of them again.
    public let name: String
    let call: @Sendable (RPCMethod<[UInt8], [UInt8]>, [UInt8]) async throws -> [UInt8]

    /// - Parameter call: calls the method of the peer's `CRDTStore.service`, for example by a `ServiceClient`.
    public init(
        _ name: String, call: @escaping @Sendable (RPCMethod<[UInt8], [UInt8]>, [UInt8]) async throws -> [UInt8]
    ) {
        (self.name, self.call) = (name, call)
    }

    /// A peer that is called by frames.
    ///
    /// - Parameter addresses: of its processes, at least one. After a failure the next is used.
    public init(_ name: String, addresses: [(host: String, port: Int)]) {
        self.init(name, addresses: addresses, certificate: nil)
    }

    /// Creates a peer that is called with mutual TLS, or in plaintext if `certificate` is nil.
    public init(_ name: String, addresses: [(host: String, port: Int)], certificate: SharedCertificate?) {
        precondition(!addresses.isEmpty, "the peer \(name) has no address")
        let link = FrameLink(addresses, certificate: certificate)
        self.init(name) { try await link.call($0, $1) }
    }
}

/// One connection to any of some servers, made again after a failure.
private final class FrameLink: Sendable {
    /// Merges can make a value several times as large as a write may.
    private static let maxAnswerBytes = 64 << 20

    private let addresses: [(host: String, port: Int)]
    private let certificate: SharedCertificate?
    private let state = Locked<(client: FrameClient?, turn: Int)>((nil, 0))

    init(_ addresses: [(host: String, port: Int)], certificate: SharedCertificate?) {
        self.addresses = addresses
        self.certificate = certificate
    }

    deinit {
        if let client = state.withLock({ $0.client }) { Task { await client.close() } }
    }

    func call(_ method: RPCMethod<[UInt8], [UInt8]>, _ input: [UInt8]) async throws -> [UInt8] {
        let client = state.withLock { state in
            if let client = state.client, client.takesCalls { return client }
            var settings = FrameSettings()
            settings.maxMessageBytes = Self.maxAnswerBytes
            settings.certificate = certificate
            let address = addresses[state.turn % addresses.count]
            let client = FrameClient(host: address.host, port: address.port, settings: settings)
            state = (client, state.turn + 1)
            return client
        }
        do {
            return try await client.call(method, input)
        } catch {
            await client.close()
            throw error
        }
    }
}
