import ApusHosting
import ApusJSON
import ApusText
import Crypto
import Foundation
import HTTPTypes
import Hummingbird
import NIOCore

/// Authorizes API clients: anyone whom the pages admit, and, for sending only, holders of the ingest token.
struct ProgramAccess: Sendable {
    let gate: Gate

    private var senderDigest: SHA256.Digest? { gate.tokens.current.senderDigest }

    /// - Throws: `Problem` 401 or 429.
    func check(_ request: Request, _ context: ServiceContext, toSend: Bool = false) throws {
        guard try admits(authorization: request.headers[.authorization], from: context.remoteAddress, toSend: toSend)
        else {
            throw Problem.unauthorized("The console needs a token, as `Authorization: Bearer …`.")
        }
    }

    /// - Throws: `Problem` 429.
    func admits(authorization: String?, from address: SocketAddress?, toSend: Bool) throws -> Bool {
        let token: String? = authorization.flatMap(AuthorizationHeader.tokenOrPassword)
        let principal = gate.principal(token: token, at: address?.ipAddress)
        try principal.checkLockout()
        if toSend, let token, SHA256.hash(data: Array(token.utf8)) == senderDigest { return true }
        return toSend ? principal.mayChange : principal.isAdmitted
    }

    /// Returns whether the caller may change the console, which the ingest token does not allow.
    func mayChange(_ request: Request, _ context: ServiceContext) -> Bool {
        let token: String? = request.headers[.authorization].flatMap(AuthorizationHeader.tokenOrPassword)
        return gate.principal(token: token, at: context.remoteAddress?.ipAddress).mayChange
    }
}
