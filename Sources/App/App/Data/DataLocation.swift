public import ApusPostgres
public import Foundation

/// The location of an application's databases: a SQLite file each, or a schema each on PostgreSQL.
public enum DataLocation: Sendable, Equatable, CustomStringConvertible {
    /// A directory with one SQLite file for each database.
    case directory(URL)
    /// A PostgreSQL database with one schema for each component, and the streaming replicas that serve reads.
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
            text.contains(/^\s*[\w+:]+:\/|\b(?:host|dbname|service|password)=/)
            ? .server(try Self.address(text, from: name)) : .directory(URL(filePath: text, directoryHint: .isDirectory))
    }

    /// Parses a PostgreSQL URL. A bare `postgres://` stands for `DATABASE_URL` or the `PG…` variables.
    ///
    /// - Throws: `AppError.invalid`, which never quotes the text: it may hold a password.
    public static func address(_ text: String, from name: String) throws -> PostgresAddress {
        do {
            guard !text.isEmpty else { throw SQLError(.misuse, "a postgres:// URL is missing") }
            let isBare: Bool = text.wholeMatch(of: /postgres(?:ql)?:\/\//) != nil
            return try PostgresAddress(isBare ? SecretSource().text("DATABASE_URL") ?? "" : text)
        } catch let error as SQLError {
            throw AppError.invalid("\(name): \(error.message)")
        }
    }

    /// Parses the values of a flag that have the form `NUMBER=LOCATION`.
    static func byPartition(_ texts: [String], from flag: String) throws -> [Int: DataLocation] {
        var locations: [Int: DataLocation] = [:]
        for text in texts {
            let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard parts.count == 2, let number = Int(parts[0]) else {
                throw AppError.invalid("\(flag): write NUMBER=LOCATION, such as 2=postgres://db2/name")
            }
            guard locations[number] == nil else { throw AppError.invalid("\(flag): \(number) is given twice") }
            locations[number] = try DataLocation(String(parts[1]), from: flag)
        }
        return locations
    }

    /// The text that another process can parse, including the password.
    var secretText: String {
        if case .server(let address, _) = self { address.secretURL } else { description }
    }

    /// The absolute path of the directory, or the address of the server without its password.
    public var description: String {
        switch self {
        case .directory(let directory): directory.absoluteURL.standardized.path(percentEncoded: false)
        case .server(let address, _): address.description
        }
    }
}
