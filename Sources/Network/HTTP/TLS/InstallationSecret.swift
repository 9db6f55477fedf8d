import ApusPSK
package import NIOCore
package import NIOSSL

/// The secret that all processes of one application share. Their private ports require it, as the pre-shared key of TLS.
///
/// An `App` creates and finds it by itself. Another program that calls its components needs it in
/// `ServiceClientSettings.installationSecret`; the application's command `secret` prints it.
public struct InstallationSecret: Sendable, CustomStringConvertible {
    /// The text is not a valid secret. The description never quotes it.
    public struct InvalidError: Error, CustomStringConvertible {
        public let description: String
    }

    /// The variable from which Apus's own programs read it.
    public static let variable: String = "APUS_SECRET"
    private static let lengths: ClosedRange<Int> = 32...128
    /// The first bytes of a secret are public: a client sends them in plaintext, to say which one it has.
    private static let identityBytes: Int = 8

    /// All accepted secrets. Clients use the first.
    package let values: [String]
    /// The services that are never called in plaintext, whatever the registry says: anybody may be able to write there.
    package var services: Set<String> = []
    package let client: NIOSSLContext
    package let server: NIOSSLContext

    /// - Parameter text: a secret of 32 to 128 visible ASCII characters. While one replaces another, it can be both,
    ///   separated by a comma: the first is used for calls, and each is accepted.
    /// - Throws: `InvalidError`.
    public init(_ text: String) throws {
        values = text.split { $0 == "," || $0.isWhitespace }.map(String.init)
        let keys: [[UInt8]] = values.map { Array($0.utf8) }
        let isValid: Bool = keys.allSatisfy { key in
            Self.lengths.contains(key.count) && key.allSatisfy { $0 > 0x20 && $0 < 0x7F }
        }
        guard let first = keys.first, isValid else {
            throw InvalidError(
                description: "a secret has \(Self.lengths.lowerBound) to \(Self.lengths.upperBound) visible ASCII "
                    + "characters; `openssl rand -hex 32` prints one")
        }
        guard Set(keys.map(Self.identity)).count == Set(keys).count else {
            throw InvalidError(description: "two secrets must differ in their first \(Self.identityBytes) characters")
        }
        client = try PreSharedKeyTLS.client(identity: Self.identity(of: first)) { _ in first }
        server = try PreSharedKeyTLS.server(hint: "apus") { identity in
            if let key = keys.first(where: { Self.identity(of: $0) == identity }) { return key }
            throw InvalidError(description: "the client has another secret")
        }
    }

    public var description: String { "<the secret of an installation>" }

    /// Adds the server's side of TLS to a channel, on its event loop.
    ///
    /// - Returns: a future that succeeds, before any data is read, when the client has proven that it has the secret.
    package func accept(_ channel: any Channel) throws -> EventLoopFuture<Void> {
        try SecretHandshake.begin(NIOSSLServerHandler(context: server), on: channel)
    }

    /// Adds the client's side of TLS to a channel, on its event loop. Writes wait for the handshake.
    func connect(_ channel: any Channel, serverName: String) throws -> EventLoopFuture<Void> {
        try SecretHandshake.begin(NIOSSLClientHandler(context: client, serverHostname: serverName), on: channel)
    }

    private static func identity(of key: [UInt8]) -> String {
        String(decoding: key.prefix(identityBytes), as: UTF8.self)
    }
}
