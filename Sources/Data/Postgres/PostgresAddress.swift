import ApusSQL
import Foundation

/// The address and credentials of a PostgreSQL server. Its description omits the password.
///
/// libpq takes missing parameters from the service file, the `PG…` variables and `~/.pgpass`.
public struct PostgresAddress: Sendable, Hashable, CustomStringConvertible {
    /// How long a client keeps the server's session, in PgBouncer's terms.
    enum PoolMode: String {
        case session, transaction
    }

    /// The only key of `options` that libpq does not know.
    static let passwordVariableKey: String = "password_env"
    /// A path that libpq takes for a missing client certificate, because `stat` fails with ENOTDIR.
    private static let noCertificate: String = "/dev/null/none"

    let options: [String: String]
    /// Nil if each connection must detect the mode.
    let poolMode: PoolMode?

    init(options: [String: String], poolMode: PoolMode?) {
        self.options = options
        self.poolMode = poolMode
    }

    /// - Parameter text: as `psql` takes it: `postgres://user:password@host:5432/database?sslmode=verify-full`, or
    ///   `host=… dbname=…`. Of several hosts, the one that accepts writes is used. A URL may also have
    ///   `pool_mode=transaction` or `session`, and the parameters that providers add for other drivers, such as `pgbouncer=true`.
    ///   With `password_env=NAME`, each connection takes its password from that environment variable.
    /// - Throws: `SQLError`: `misuse` when it does not parse, `cannotOpen` without libpq.
    public init(_ text: String) throws {
        let pq = try LibPQ.shared.get()
        var parseError: UnsafeMutablePointer<CChar>?
        let url: ProviderURL = try ProviderURL(
            text.trimmingCharacters(in: .whitespacesAndNewlines), libraryVersion: pq.libVersion())
        var parsed: [String: String] = pq.takeOptions(pq.conninfoParse(url.text, &parseError))
        parsed[Self.passwordVariableKey] = url.passwordVariable
        self.init(options: parsed, poolMode: url.poolMode)
        defer { pq.freemem(parseError) }
        // libpq's other messages quote the whole text, with its password.
        if let parseError,
            let name = String(cString: parseError).firstMatch(
                of: /^invalid (?:URI query parameter:|connection option) "(\w+)"/)
        {
            throw SQLError(.misuse, "the address has the unknown parameter '\(name.1)'")
        }
        // An unescaped character splits a password, and part of it would appear in errors as the host or port.
        let ports = (options["port"] ?? "").split(separator: ",")
        guard parseError == nil, !text.contains(/:\/\/[^\/?]*\/[^?]*@/), options["host"]?.contains("@") != true,
            ports.allSatisfy({ UInt16($0) != nil })
        else {
            throw SQLError(
                .misuse,
                "the address is not of the form postgres://user:password@host:5432/database; in a password, write @ as "
                    + "%40, / as %2F and % as %25")
        }
    }

    /// Returns the address in `DATABASE_URL`, or without it one that relies on the `PG…` variables alone.
    ///
    /// - Throws: as `init(_:)`.
    public static func fromEnvironment() throws -> PostgresAddress {
        try PostgresAddress(ProcessInfo.processInfo.environment["DATABASE_URL"] ?? "")
    }

    /// The complete URL, including the password. Pass it to another process, but never log it.
    public var secretURL: String {
        let pairs = options.map { "\($0)=\($1.addingPercentEncoding(withAllowedCharacters: .alphanumerics) ?? "")" }
        let mode: [String] = poolMode.map { ["pool_mode=\($0.rawValue)"] } ?? []
        return "postgres://?" + (pairs + mode).sorted().joined(separator: "&")
    }

    package var firstHost: String? {
        (options["hostaddr"] ?? options["host"])?.split(separator: ",").first.map(String.init)
    }

    package var withoutPassword: PostgresAddress {
        PostgresAddress(options: options.filter { $0.key != "password" }, poolMode: poolMode)
    }

    /// Returns this address, which libpq has completed, without the secrets that it has found outside of `given`.
    package func withSecrets(of given: PostgresAddress) -> PostgresAddress {
        var kept: [String: String] = options
        for key in ["password", "passfile", "sslpassword"] { kept[key] = given.options[key] }
        // The password may have come from the service file.
        if kept["password"] != options["password"] { kept["service"] = given.options["service"] }
        return PostgresAddress(options: kept, poolMode: poolMode)
    }

    /// Returns the address of an established connection, whose options libpq has completed.
    func completed(with found: [String: String]) -> PostgresAddress {
        var completed: [String: String] = found
        completed["service"] = nil
        if completed["sslcert"] == Self.noCertificate { completed["sslcert"] = nil }
        if let name = options[Self.passwordVariableKey] {
            completed[Self.passwordVariableKey] = name
            completed["password"] = nil
        }
        return PostgresAddress(options: completed, poolMode: poolMode)
    }

    public var description: String {
        func part(_ before: String, _ key: String, _ after: String = "") -> String {
            options[key].map { before + $0 + after } ?? ""
        }
        return [
            "postgres://", part("", "user", "@"), part("", "host"), part(":", "port"), part("/", "dbname"),
            part("?service=", "service"),
        ].joined()
    }

    /// Returns the options for libpq, with timeouts where it would otherwise wait hours for an unreachable host.
    func options(isReplica: Bool) throws(SQLError) -> [String: String] {
        var own: [String: String] = options
        if let name = own.removeValue(forKey: Self.passwordVariableKey) {
            guard let password = getenv(name) else {
                throw SQLError(.cannotOpen, "\(self): its password should be in \(name), which this process lacks")
            }
            own["password"] = String(cString: password)
        }
        var defaults = [
            "fallback_application_name": ProcessInfo.processInfo.processName, "tcp_user_timeout": "20000",
            "keepalives_idle": "10", "keepalives_interval": "3", "keepalives_count": "3",
        ]
        if getenv("PGCONNECT_TIMEOUT") == nil { defaults["connect_timeout"] = "5" }
        if getenv("PGTARGETSESSIONATTRS") == nil, !isReplica { defaults["target_session_attrs"] = "primary" }
        if hasHiddenCertificate { defaults["sslcert"] = Self.noCertificate }
        return defaults.merging(own) { $1 }.merging(["client_encoding": "UTF8"]) { $1 }
    }

    /// Whether libpq would look for a client certificate in a home directory that this process may not enter.
    ///
    /// libpq treats that as a failure of TLS: `sslmode=require` fails, and the default connects in plaintext.
    private var hasHiddenCertificate: Bool {
        let variables: [String: String] = ProcessInfo.processInfo.environment.filter { !$0.value.isEmpty }
        // The service file may name a certificate, which ours would override.
        guard options["service"] == nil, variables["PGSERVICE"] == nil, variables["PGSSLCERT"] == nil else {
            return false
        }
        let readsHome: Bool = (try? LibPQ.shared.get().libVersion()) ?? 0 >= 150_000
        guard let home = (readsHome ? variables["HOME"] : nil) ?? NSHomeDirectoryForUser(NSUserName()) else {
            return false
        }
        var status: stat = stat()
        return "\(home)/.postgresql/postgresql.crt".withCString { stat($0, &status) != 0 && errno != ENOENT }
    }
}
