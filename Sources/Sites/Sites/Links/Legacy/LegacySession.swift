import ApusPrimitives
import ApusRPC
import Logging
import NIOCore

/// The server side of one connection between sites that uses the legacy handshake instead of TLS.
///
/// An attacker could record a valid handshake and send it again. So the caller counts as authenticated only once it has
/// made an encrypted call, which proves that it has the key.
struct LegacySession: Sendable {
    private struct State {
        var cipher: LinkCipher?
        var numbers = ReplayWindow()
        var isCounted = false
    }

    let identity: LegacyMessage.Identity
    let key: SiteKey
    let legacy: LegacyHandshake
    /// Marks the connection as authenticated. Returns false if the limit of authenticated connections is reached.
    let authenticate: @Sendable () -> Bool
    let respond: @Sendable ([UInt8]) async throws -> [UInt8]
    private let state = Locked(State())

    func serve(_ channel: any Channel, from source: String, logger: Logger) throws {
        guard legacy.isOn else {
            legacy.callerRejected(from: source)
            throw ChannelError.operationUnsupported
        }
        let service = RPCService(LinkMessage.service) { service in
            service.on(LegacyMessage.open) { try performHandshake($0) }
            service.on(LinkMessage.call) { try await call($0, on: channel, from: source) }
        }
        var settings = FrameSettings()
        settings.carriesContext = false
        try FrameServer([service], settings: settings, logger: logger).serve(channel)
    }

    private func performHandshake(_ greeting: [UInt8]) throws -> [UInt8] {
        guard state.withLock({ $0.cipher == nil }) else { throw Problem.badRequest("The link is already open.") }
        let handshake = LinkCipher.Handshake(key)
        guard let cipher = handshake.finish(greeting, asCaller: false) else {
            throw Problem(status: 401, detail: "The caller uses a different key.")
        }
        state.withLock { $0.cipher = $0.cipher ?? cipher }
        return try handshake.greeting + cipher.seal(LinkMessage.encode(identity), number: 0)
    }

    private func call(_ request: [UInt8], on channel: any Channel, from source: String) async throws -> [UInt8] {
        var reader = ByteReader(request)
        guard let cipher = state.withLock({ $0.cipher }), let number = try? reader.read(UInt64.self),
            let message = cipher.open(request.suffix(reader.remaining), number: number),
            state.withLock({ $0.numbers.admit(number) })
        else { throw Problem(status: 401, detail: "The call is forged or replayed.") }
        guard authenticate() else { throw Problem.unavailable("The site has too many connections.") }
        if state.withLock({ !exchange(&$0.isCounted, with: true) }) {
            legacy.callerAuthenticated(from: source)
            channel.closeFuture.whenComplete { _ in legacy.callerLeft() }
        }
        return try await cipher.seal(respond(message), number: number)
    }
}
