import ApusSQL
import Foundation

/// A connection URL without the parameters that hosting providers print for other drivers, and that libpq rejects.
struct ProviderURL {
    /// These tune the pools and statement caches of Prisma, pgx and JDBC, or are labels of Supabase and Vercel.
    private static let ignored: Set<Substring> = [
        "connection_limit", "pool_timeout", "socket_timeout", "statement_cache_size", "max_connection_lifetime",
        "max_idle_connection_lifetime", "pool_max_conns", "pool_min_conns", "default_query_exec_mode",
        "prepareThreshold", "uselibpqcompat", "supa", "workaround",
    ]
    /// The files of trusted roots on Debian, on Red Hat and on macOS.
    private static let systemRoots: [String] = [
        "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem",
    ]

    /// The remaining URL, for libpq. A text that is not a URL is unchanged.
    private(set) var text: String
    private(set) var poolMode: PostgresAddress.PoolMode?
    private(set) var passwordVariable: String?

    /// - Parameter libraryVersion: that of libpq, such as 150004.
    /// - Throws: `SQLError.Code.misuse` for an unsupported value.
    init(_ url: String, libraryVersion: Int32) throws(SQLError) {
        text = url
        // As in libpq, the password may have a question mark.
        guard let head = url.prefixMatch(of: /postgres(?:ql)?:\/\/(?>[^@\/]*@|)[^?]*\?/) else { return }
        var kept: [Substring] = []
        for pair in url[head.range.upperBound...].split(separator: "&") {
            let name: Substring = pair.prefix { $0 != "=" }
            let value: Substring = pair.dropFirst(name.count + 1)
            switch name {
            case "pool_mode":
                poolMode = PostgresAddress.PoolMode(rawValue: String(value))
                if poolMode == nil { throw SQLError(.misuse, "the address's pool_mode must be transaction or session") }
            case Substring(PostgresAddress.passwordVariableKey):
                passwordVariable = value.removingPercentEncoding
                // The value is not quoted, because it may be the password itself.
                guard passwordVariable?.wholeMatch(of: /[A-Z_][A-Z0-9_]*/) != nil else {
                    throw SQLError(.misuse, "the address's password_env must be the name of a variable, in capitals")
                }
            case "pgbouncer":
                // Prisma's "false" also stands for a pooler in transaction mode that supports prepared statements.
                if value == "true" { poolMode = poolMode ?? .transaction }
            case "schema":
                guard value == "public" else {
                    throw SQLError(.misuse, "remove 'schema' from the address: the program chooses its schemas")
                }
            case "sslmode" where value == "no-verify":
                kept.append("sslmode=require")
            case "sslrootcert" where value == "system" && libraryVersion < 160_000:
                let roots: String? = Self.systemRoots.first { FileManager.default.fileExists(atPath: $0) }
                // Of two values the last one counts, so this sslmode is only the default.
                kept.insert("sslmode=verify-full", at: 0)
                kept.append("sslrootcert=\(roots ?? Self.systemRoots[0])")
            case "sslnegotiation" where libraryVersion < 170_000:
                // It only saves a round trip.
                break
            default:
                if !Self.ignored.contains(name) { kept.append(pair) }
            }
        }
        text = head.output + kept.joined(separator: "&")
    }
}
