import ApusHosting
import ApusJSON
import Crypto
import HTTPTypes
import Hummingbird
import NIOCore

/// Authorizes API clients: anyone whom the pages admit, and, for sending only, holders of the ingest token.
struct ProgramAccess: Sendable {
    private let gate: Gate
    private let browsers: BrowserGuard

    private var senderDigest: SHA256.Digest? { gate.tokens.current.senderDigest }

    init(gate: Gate, settings: ConsoleSettings) {
        self.gate = gate
        browsers = BrowserGuard(hostNames: settings.hostNames.union([settings.host]))
    }

    /// - Throws: `Problem` 401, 403 or 429.
    func check(_ request: Request, _ context: ServiceContext, toSend: Bool = false) throws {
        // Without a token, DNS rebinding would let another site reach the console.
        guard gate.asks || browsers.isOurs(request.head.authority?.lowercased() ?? "") else {
            throw Problem.forbidden(
                "Without a token, the console accepts only localhost and its IP addresses as host names.")
        }
        guard try admits(authorization: request.headers[.authorization], from: context.remoteAddress, toSend: toSend)
        else {
            throw Problem.unauthorized("The console needs a token, as `Authorization: Bearer …`.")
        }
    }

    /// - Throws: `Problem` 429.
    func admits(authorization: String?, from address: SocketAddress?, toSend: Bool) throws -> Bool {
        let words = authorization?.split(separator: " ") ?? []
        let token = words.count == 2 && words[0].lowercased() == "bearer" ? String(words[1]) : nil
        let principal = gate.principal(token: token, at: address?.ipAddress)
        try principal.checkLockout()
        if toSend, let token, SHA256.hash(data: Array(token.utf8)) == senderDigest { return true }
        guard toSend else { return principal.isAdmitted }
        return principal.mayChange && (gate.asks || senderDigest == nil)
    }
}
