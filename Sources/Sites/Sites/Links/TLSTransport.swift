import ApusPSK
import ApusPrimitives
import ApusRPC
import NIOCore
import NIOSSL

/// The client side of a connection between sites: RPC frames over TLS, authenticated by the sites' pre-shared key.
struct TLSTransport: LinkTransport {
    let client: FrameClient
    private let address: SiteAddress

    /// Connects, or returns nil if the peer responds in a protocol other than TLS. A reset or a timeout throws.
    ///
    /// - Throws: `LinkFailure`, `CancellationError`.
    static func connect(to site: String, at address: SiteAddress, key: SiteKey) async throws -> TLSTransport? {
        // The server sends its site's name as the TLS pre-shared key hint, so checking the name costs no round trip.
        let name = Locked<String?>(nil)
        let tls = try PreSharedKeyTLS.client(identity: "site") { hint in
            name.withLock { $0 = hint }
            return key.tlsKey
        }
        var settings = FrameSettings.ofLinkClient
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
            if PreSharedKeyTLS.isOtherProtocol(reason) { return nil }
            throw PreSharedKeyTLS.isKeyRejected(reason) ? LinkFailure.otherKey(at: address) : .silent(address)
        }
    }

    func send(_ message: [UInt8]) async throws -> [UInt8] {
        do {
            return try await client.call(LinkMessage.call, message)
        } catch let problem as Problem where problem.status != 504 && problem.status != 413 {
            throw LinkFailure(description: "\(address) did not respond: \(problem)", wasSent: !problem.isBeforeWork)
        }
    }
}
