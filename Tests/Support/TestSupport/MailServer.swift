import Foundation

/// A real SMTP server, aiosmtpd, on the loopback. It accepts two recipients per transaction.
public struct MailServer: Sendable {
    public enum Mode: String, Sendable, CaseIterable {
        /// Offers no TLS, login or SMTPUTF8.
        case plain
        /// Requires STARTTLS and AUTH PLAIN.
        case startTLS
        /// Requires TLS from the start and AUTH LOGIN.
        case implicitTLS
    }

    /// A mail as Python's `email` has decoded it.
    public struct Mail: Decodable, Sendable {
        /// The recipients in the envelope.
        public let to: [String]
        public let headers: [String: String]
        public let subject: String
        public let text: String
        public let html: String?
        /// Identifies the connection.
        public let connection: Int
        public let isEncrypted: Bool
    }

    public static let user: String = "apus@example.com"
    public static let password: String = "p@ss/+:%"

    public let port: Int
    /// Holds each `Mail` as `mail-N.json`, for tests in other languages.
    public let directory: TemporaryDirectory
    private let mode: Mode

    public var authorityFile: String { directory.file("ca.pem") }

    /// The value for `--smtp`, with the login and the CA.
    public var url: String {
        if mode == .plain { return "smtp://127.0.0.1:\(port)" }
        return
            "\(mode == .startTLS ? "smtp" : "smtps")://\(Self.user):p%40ss%2F+:%25@localhost:\(port)?ca=\(authorityFile)"
    }

    public static func run(_ mode: Mode = .plain, _ body: (MailServer) async throws -> Void) async throws {
        let directory: TemporaryDirectory = try TemporaryDirectory()
        let files: [String: String] = [
            "server.pem": TestCertificates.server + "\n" + TestCertificates.serverKey,
            "ca.pem": TestCertificates.authority, "responses.json": "{}",
        ]
        for (name, text) in files { try Data("\(text)\n".utf8).write(to: directory.url.appending(path: name)) }
        let script: String = ForeignProgram.tests.appending(path: "Support/mailserver.py").path
        try await ForeignProgram(["python3", script, directory.path, mode.rawValue]).serving {
            try await body(MailServer(port: $0[0], directory: directory, mode: mode))
        }
    }

    /// Sets the failures from now on: a response such as `450 greylisted` for a recipient, or for `MAIL` or `DATA`.
    public func respond(_ responses: [String: String]) throws {
        try JSONEncoder().encode(responses).write(to: directory.url.appending(path: "responses.json"), options: .atomic)
    }

    /// Returns the mails that it has accepted, oldest first.
    public func mails() throws -> [Mail] {
        try FileManager.default.contentsOfDirectory(atPath: directory.path).filter { $0.hasPrefix("mail-") }.sorted()
            .map {
                try JSONDecoder().decode(Mail.self, from: Data(contentsOf: directory.url.appending(path: $0)))
            }
    }
}
