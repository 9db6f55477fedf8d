import ApusPSK
import ApusPrimitives
import ApusRPC
import NIOCore
import NIOSSL

/// The client side of a connection between sites: RPC frames over TLS, authenticated by the sites' pre-shared key.
struct TLSTransport: Sendable {
    /// The limit is high because `CRDTStore` replicates each value in a single response, and merging writes from several
    /// sites can make a value very large.
    private static let maxMessageBytes: Int = 64 << 20

    let client: FrameClient
    private let address: SiteAddress

    /// - Throws: `LinkFailure`, `CancellationError`.
    static func connect(to site: String, at address: SiteAddress, key: SiteKey) async throws -> TLSTransport {
        // The server sends its site's name as the TLS pre-shared key hint, so checking the name costs no round trip.
        let name = Locked<String?>(nil)
        let tls = try PreSharedKeyTLS.client(identity: "site") { hint in
            name.withLock { $0 = hint }
            return key.tlsKey
        }
        var settings = FrameSettings()
        settings.maxMessageBytes = maxMessageBytes
        settings.prepareChannel = {
            try $0.pipeline.syncOperations.addHandler(NIOSSLClientHandler(context: tls, serverHostname: nil))
        }
        let client = FrameClient(host: address.host, port: address.port, settings: settings)
        do {
            try await client.waitUntilConnected()
            let found = name.withLock { $0 } ?? ""
            guard found == site else { throw LinkFailure.otherSite(found, not: site, at: address) }
            return TLSTransport(client: client, address: address)
        } catch {
            await client.close()
            guard let reason = (error as? FrameClient.ConnectionError)?.reason else { throw error }
            if PreSharedKeyTLS.isOtherProtocol(reason) { throw LinkFailure.notSent("does not speak TLS", at: address) }
            throw PreSharedKeyTLS.isKeyRejected(reason) ? LinkFailure.otherKey(at: address) : .silent(address)
        }
    }

    /// Sends `message`, which holds a method's name and input. Returns the result, encoded by `LinkMessage.response`.
    ///
    /// - Throws: a `Problem` 413 (too large) or 504 (timeout); `LinkFailure`; `CancellationError`.
    func send(_ message: [UInt8]) async throws -> [UInt8] {
        do {
            return try await client.call(LinkMessage.call, message)
        } catch let problem as Problem where problem.status != 504 && problem.status != 413 {
            throw LinkFailure(description: "\(address) did not respond: \(problem)", wasSent: !problem.isBeforeWork)
        }
    }
}
