import ApusPrimitives
import ApusRPC
import ApusResilience

/// The client side of a connection between sites that uses the legacy handshake instead of TLS.
///
/// Only payloads are encrypted, so an attacker could read or forge a call's metadata and errors. The client therefore
/// sends no deadline or trace context, and does not trust the status or text of an error response.
struct LegacyTransport: LinkTransport {
    /// The peer's frame limit, minus the space for the header, the call number and the cipher's authentication tag.
    private static let maxMessageBytes = FrameSettings().maxMessageBytes - 64

    let client: FrameClient
    private let address: SiteAddress
    private let cipher: LinkCipher
    private let lastNumber = Locked<UInt64>(0)

    /// Connects with the legacy handshake, after a TLS attempt has failed. Throws if the endpoint says that it does
    /// support TLS, because an attacker may have blocked TLS to force a downgrade.
    ///
    /// - Throws: `LinkFailure`, `CancellationError`.
    static func connect(to site: String, at address: SiteAddress, key: SiteKey) async throws -> LegacyTransport {
        var settings = FrameSettings.ofLinkClient
        settings.carriesContext = false
        let client = FrameClient(host: address.host, port: address.port, settings: settings)
        do {
            let handshake = LinkCipher.Handshake(key)
            let response = try await client.call(LegacyMessage.open, handshake.greeting)
            guard let cipher = handshake.finish(Array(response.prefix(LinkCipher.greetingBytes)), asCaller: true),
                let sealed = cipher.open(response.dropFirst(LinkCipher.greetingBytes), number: 0)
            else { throw LinkFailure.otherKey(at: address) }
            let found: LegacyMessage.Identity = try LinkMessage.decode(sealed, blaming: 502)
            guard found.site == site else { throw LinkFailure.otherSite(found.site, not: site, at: address) }
            guard found.speaksTLS != true else {
                throw LinkFailure.notSent("speaks TLS, but the network path blocks it", at: address)
            }
            return LegacyTransport(client: client, address: address, cipher: cipher)
        } catch {
            await client.close()
            switch (error as? Problem)?.status {
            case nil: throw error
            case 401: throw LinkFailure.otherKey(at: address)
            case 501: throw LinkFailure.notSent("is not a site endpoint", at: address)
            default: throw LinkFailure.silent(address)
            }
        }
    }

    func send(_ message: [UInt8]) async throws -> [UInt8] {
        guard message.count <= Self.maxMessageBytes else { throw Problem.payloadTooLarge(limit: Self.maxMessageBytes) }
        let number = lastNumber.withLock { number in
            number += 1
            return number
        }
        var request = ByteWriter()
        request.write(number)
        request.write(raw: try cipher.seal(message, number: number))
        let sealed: [UInt8]
        do {
            sealed = try await client.call(LinkMessage.call, request.bytes)
        } catch is Problem {
            // Errors are not encrypted and could be forged, so do not pass on this error's status or text.
            if Deadline.current?.hasPassed(at: TimeSource.continuous.now()) == true {
                throw Problem.timeout("The deadline passed before there was a response.")
            }
            throw LinkFailure(description: "\(address) sent no authentic response", wasSent: true)
        }
        guard let response = cipher.open(sealed[...], number: number) else {
            await client.close()
            throw LinkFailure(description: "a response of \(address) was modified in transit", wasSent: true)
        }
        return response
    }
}
