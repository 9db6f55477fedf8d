import ApusPrimitives
import Crypto

/// The console's own tokens, which a reload can replace.
final class ConsoleTokens: Sendable {
    struct Current {
        let digest: SHA256.Digest?
        let senderDigest: SHA256.Digest?
        let throttle: TokenThrottle?

        init(token: String?, ingestToken: String?) {
            digest = token.flatMap { $0.isEmpty ? nil : Gate.digest($0) }
            senderDigest = ingestToken.map(Gate.digest)
            throttle = TokenThrottle(tokens: [token, ingestToken].compactMap(\.self))
        }
    }

    private let state: Locked<Current>

    init(_ settings: ConsoleSettings) {
        state = Locked(Current(token: settings.token, ingestToken: settings.ingestToken))
    }

    var current: Current { state.withLock { $0 } }

    /// Unchanged tokens keep their lockouts.
    func replace(token: String?, ingestToken: String?) {
        let new = Current(token: token, ingestToken: ingestToken)
        state.withLock { if $0.digest != new.digest || $0.senderDigest != new.senderDigest { $0 = new } }
    }
}
