public import ApusHTTP
import ApusPrimitives
public import ApusRPC

/// Another site that has a replica of a `CRDTStore`.
public struct CRDTPeer: Sendable {
    /// The name under which the cursor into the peer's changes is stored. After a rename, all changes are read again.
    public let name: String
    let call: @Sendable (RPCMethod<[UInt8], [UInt8]>, [UInt8]) async throws -> [UInt8]

    /// - Parameter call: calls the method of the peer's `CRDTStore.service`, for example by a `ServiceClient`.
    public init(
        _ name: String, call: @escaping @Sendable (RPCMethod<[UInt8], [UInt8]>, [UInt8]) async throws -> [UInt8]
    ) {
        (self.name, self.call) = (name, call)
    }

    /// Creates a peer that is called through a `FrameClient`.
    ///
    /// - Parameter addresses: the addresses of its processes, at least one. After a failure, the next is used.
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

/// One connection to any of several servers, which reconnects after a failure.
private final class FrameLink: Sendable {
    /// Merges can make a value several times as large as a write may.
    private static let maxResponseBytes = 64 << 20

    private let addresses: [(host: String, port: Int)]
    private let certificate: SharedCertificate?
    private let state = Locked<(client: FrameClient?, dials: Int)>((nil, 0))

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
            settings.maxMessageBytes = Self.maxResponseBytes
            settings.certificate = certificate
            let address = addresses[state.dials % addresses.count]
            let client = FrameClient(host: address.host, port: address.port, settings: settings)
            state = (client, state.dials + 1)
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
