public import ApusPostgres
import ApusSQL
public import Foundation

/// The location of an application's databases: a SQLite file each, or a schema each on PostgreSQL.
public enum DataLocation: Sendable, Equatable, CustomStringConvertible {
    case directory(URL)
    case server(PostgresAddress, replicas: [PostgresAddress] = [])

    /// Parses a path or a PostgreSQL URL.
    ///
    /// - Parameter name: the flag or variable that errors name.
    /// - Throws: `AppError.invalid`.
    public init(_ text: String, from name: String) throws {
        guard !text.isEmpty else { throw AppError.invalid("\(name): a directory or a postgres:// URL is missing") }
        // A mistyped URL must not become a directory that is named after its password.
        guard text.contains(/^[.\/]|:\/\/|=/) || !text.contains(/@|:\d+\/|^postgres(?:ql)?(?::|\/\/)/) else {
            throw AppError.invalid("\(name): begin a URL with postgres://, and such a path with ./")
        }
        self =
            text.contains(/^\s*[\w+:]+:\/|\b(?:host|dbname|service)=/)
            ? .server(try Self.address(text, from: name)) : .directory(URL(filePath: text, directoryHint: .isDirectory))
    }

    /// Parses a PostgreSQL URL. A bare `postgres://` stands for `DATABASE_URL` or the `PG…` variables.
    ///
    /// - Throws: `AppError.invalid`, which never quotes the text: it may hold a password.
    public static func address(_ text: String, from name: String) throws -> PostgresAddress {
        do {
            guard !text.isEmpty else { throw SQLError(.misuse, "a postgres:// URL is missing") }
            return text.wholeMatch(of: /postgres(?:ql)?:\/\//) != nil
                ? try .fromEnvironment() : try PostgresAddress(text)
        } catch let error as SQLError {
            throw AppError.invalid("\(name): \(error.message)")
        }
    }

    /// The text that another process can parse, including the password.
    var secretText: String {
        if case .server(let address, _) = self { address.secretURL } else { description }
    }

    public var description: String {
        switch self {
        case .directory(let directory): directory.absoluteURL.standardized.path(percentEncoded: false)
        case .server(let address, _): address.description
        }
    }
}
