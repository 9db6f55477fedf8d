import ApusRuntime
import ApusSecurity
import ApusStorage
import Crypto
import Foundation

/// Issues and verifies tokens with a key in the data directory. Until the first is issued there is no key, and none is valid.
struct DevelopmentTokens: Sendable {
    private static let issuer: String = "apus-development"
    private static let keyName: String = "development.key"
    private static let lifetimeSeconds: Int64 = 7 * 86_400

    let application: String
    let directory: URL

    var verifier: JWTVerifier {
        let keys = PublishedKeys {
            JSONWebKeySet(keys: try key().map { [.init($0.publicKey, keyID: Self.keyName)] } ?? [])
        }
        return JWTVerifier(issuer: Self.issuer, audiences: [application], keys: keys)
    }

    func issue(user: String, scopes: [String]) throws -> String {
        do {
            try DiskFolder.create(
                fileAt: files.file(Self.keyName), with: Array(P256.Signing.PrivateKey().rawRepresentation))
        } catch {
            guard error.number == EEXIST else { throw error }
        }
        guard let key = try key() else { throw AppError("\(files.file(Self.keyName)) was removed") }
        let now = WallClock.system.seconds
        return try AccessToken(
            issuer: Self.issuer, audience: application, subject: user, clientID: Self.issuer,
            scopes: scopes.isEmpty ? nil : scopes, sessionID: "development", issuedAt: now,
            expiresAt: now + Self.lifetimeSeconds
        ).signed(with: key, keyID: Self.keyName)
    }

    private var files: DiskFolder { DiskFolder(path: directory.path) }

    private func key() throws -> P256.Signing.PrivateKey? {
        guard let bytes = try files.contents(of: Self.keyName) else { return nil }
        guard let key = try? P256.Signing.PrivateKey(rawRepresentation: bytes) else {
            throw AppError("\(files.file(Self.keyName)) is damaged; delete it, and issue new tokens")
        }
        return key
    }
}
