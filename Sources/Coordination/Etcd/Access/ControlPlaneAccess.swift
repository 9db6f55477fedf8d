import ApusNet
import ApusPrimitives
import Foundation
package import Logging
public import NIOSSL

/// The endpoints of a control plane (`apus server` or etcd), and the credentials for it.
public struct ControlPlaneAccess: Sendable, Equatable {
    /// A user of the control plane.
    public struct User: Sendable, Equatable {
        public let name: String
        public let password: String

        public init(name: String, password: String) {
            self.name = name
            self.password = password
        }
    }

    /// The values of `--endpoints`, `--user`, `--cacert`, `--cert` and `--key`; nil for a flag that was not used.
    public struct Given: Sendable {
        public var endpoints: String?
        public var user: String?
        public var cacert: String?
        public var cert: String?
        public var key: String?

        public init(
            endpoints: String? = nil, user: String? = nil, cacert: String? = nil, cert: String? = nil,
            key: String? = nil
        ) {
            self.endpoints = endpoints
            self.user = user
            self.cacert = cacert
            self.cert = cert
            self.key = key
        }
    }

    /// At least one endpoint, in a form that `EtcdEndpoint` reads.
    public var endpoints: [String]
    /// The user to authenticate as; nil for none.
    public var user: User?
    /// The PEM file of the certificate authorities to trust.
    public var authority: String?
    /// The PEM file of the client's certificate.
    public var certificate: String?
    /// The PEM file of that certificate's private key.
    public var key: String?

    private var sources: FileSources = FileSources()

    public init(endpoints: [String]) {
        self.endpoints = endpoints
    }

    /// Reads each setting from its flag, or else from its variable: `APUS_ENDPOINTS` (separated by commas), `APUS_USER`
    /// (`name:password`), `APUS_CACERT`, `APUS_CERT` and `APUS_KEY`. Blank variables are ignored.
    ///
    /// - Parameter prefix: replaces `APUS_` in the names of the variables.
    /// - Returns: nil if none of them is set.
    /// - Throws: `ControlPlaneAccessError` for an invalid value, or for credentials without endpoints.
    public init?(flags: Given = Given(), environment: [String: String], prefix: String = "APUS_") throws {
        func read(_ name: String, _ flag: String?) -> Setting? {
            Setting(name, flag: flag, environment: environment, prefix: prefix)
        }
        let user: Setting? = read("user", flags.user)
        let cacert: Setting? = read("cacert", flags.cacert)
        let cert: Setting? = read("cert", flags.cert)
        let key: Setting? = read("key", flags.key)
        guard let list = read("endpoints", flags.endpoints) else {
            guard let lone = [user, cacert, cert, key].compactMap({ $0 }).first else { return nil }
            throw lone.error("needs a control plane; set \(lone.spelling(of: "endpoints"))")
        }
        // `apus` takes such a URL in the same variable, and the error below would show its password.
        if list.trimmed.contains(/postgres(?:ql)?:\/\//) {
            throw list.error("must name etcd or `apus server`; an application takes PostgreSQL from DATABASE_URL")
        }
        endpoints = list.trimmed.components(separatedBy: ",").map { $0.trimmingCharacters(in: .whitespaces) }
        if let wrong = endpoints.first(where: { EtcdEndpoint($0) == nil }) {
            throw list.error("'\(wrong)' is not an endpoint; use one such as http://127.0.0.1:2379")
        }
        if let user {
            guard let colon = user.text.firstIndex(of: ":"), colon != user.text.startIndex else {
                throw user.error("must be name:password")
            }
            self.user = User(name: String(user.text[..<colon]), password: String(user.text[colon...].dropFirst()))
        }
        if let half = cert ?? key, cert == nil || key == nil {
            throw half.error("\(half.spelling(of: "cert")) and \(half.spelling(of: "key")) must be set together")
        }
        authority = cacert?.trimmed
        certificate = cert?.trimmed
        self.key = key?.trimmed
        sources = FileSources(authority: cacert, certificate: cert, key: key)
    }

    /// Returns the variables that give a child process the same access, without a password on its command line.
    public func environment(prefix: String = "APUS_") -> [String: String] {
        var variables: [String: String] = ["\(prefix)ENDPOINTS": endpoints.joined(separator: ",")]
        variables["\(prefix)USER"] = user.map { "\($0.name):\($0.password)" }
        variables["\(prefix)CACERT"] = authority
        variables["\(prefix)CERT"] = certificate
        variables["\(prefix)KEY"] = key
        return variables
    }

    /// Returns a store, which the caller runs. It connects at its first use.
    ///
    /// - Throws: `ControlPlaneAccessError` for unusable endpoints, certificates or keys.
    package func openStore(logger: Logger) throws -> EtcdStore {
        var settings: EtcdClientSettings = EtcdClientSettings()
        settings.user = user.map { .init(name: $0.name, password: $0.password) }
        settings.tls = try tls()
        do {
            return try EtcdStore(endpoints, settings: settings, logger: logger)
        } catch {
            throw ControlPlaneAccessError(description: "cannot use the control plane: \(ErrorText.describe(error))")
        }
    }

    /// Loads the PEM files; returns nil if there are none.
    ///
    /// - Throws: `ControlPlaneAccessError` for a file that cannot be read.
    public func tls() throws -> TLSConfiguration? {
        guard authority != nil || certificate != nil else { return nil }
        do {
            return try ClientTLS(authorityFile: authority, certificateFile: certificate, keyFile: key).load()
        } catch {
            let source: Setting? =
                error.file == .authority
                ? sources.authority : error.file == .certificate ? sources.certificate : sources.key
            throw source?.error(ErrorText.describe(error))
                ?? ControlPlaneAccessError(description: ErrorText.describe(error))
        }
    }
}

/// The settings that named the PEM files. They only affect error messages, so they do not count for equality.
private struct FileSources: Equatable {
    var authority: Setting?
    var certificate: Setting?
    var key: Setting?

    static func == (_: Self, _: Self) -> Bool { true }
}

/// The value of a flag or of its variable.
private struct Setting {
    let text: String
    private let name: String
    /// Nil if the value came from the flag.
    private let prefix: String?

    init?(_ name: String, flag: String?, environment: [String: String], prefix: String) {
        text = flag ?? environment[prefix + name.uppercased()] ?? ""
        self.name = name
        self.prefix = flag == nil ? prefix : nil
        if flag == nil, trimmed.isEmpty { return nil }
    }

    var trimmed: String { text.trimmingCharacters(in: .whitespacesAndNewlines) }

    /// Returns the name of a setting as a flag or as a variable, whichever this one is.
    func spelling(of name: String) -> String { prefix.map { $0 + name.uppercased() } ?? "--\(name)" }

    func error(_ reason: String) -> ControlPlaneAccessError {
        ControlPlaneAccessError(description: "\(spelling(of: name)): \(reason)")
    }
}
