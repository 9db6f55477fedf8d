import ApusPostgres
import ApusSQL
import ArgumentParser
import Foundation

/// Where the services keep their rows: a SQLite file each, or a schema each on PostgreSQL.
enum DataLocation: Sendable, Equatable, CustomStringConvertible {
    case folder(URL)
    case server(PostgresAddress, replicas: [PostgresAddress] = [])

    /// A path or a URL.
    ///
    /// - Parameter name: of the flag or variable, for errors.
    init(_ text: String, from name: String) throws {
        guard !text.isEmpty else { throw ValidationError("\(name): a folder or a postgres:// URL is missing") }
        // A mistyped URL must not become a folder that is named after its password.
        guard text.contains(/^[.\/]|:\/\/|=/) || !text.contains(/@|:\d+\/|^postgres(?:ql)?(?::|\/\/)/) else {
            throw ValidationError("\(name): begin a URL with postgres://, and such a path with ./")
        }
        self =
            text.contains(/^\s*[\w+:]+:\/|\b(?:host|dbname|service)=/)
            ? .server(try Self.address(text, from: name)) : .folder(URL(filePath: text, directoryHint: .isDirectory))
    }

    /// - Throws: `ValidationError`, which never quotes the text: it may hold a password.
    static func address(_ text: String, from name: String) throws -> PostgresAddress {
        do {
            guard !text.isEmpty else { throw SQLError(.misuse, "a postgres:// URL is missing") }
            return text.wholeMatch(of: /postgres(?:ql)?:\/\//) != nil
                ? try .fromEnvironment() : try PostgresAddress(text)
        } catch let error as SQLError {
            throw ValidationError("\(name): \(error.message)")
        }
    }

    /// What another process reads it from, with the password.
    var secretText: String {
        if case .server(let address, _) = self { address.secretURL } else { description }
    }

    var description: String {
        switch self {
        case .folder(let folder): folder.absoluteURL.standardized.path(percentEncoded: false)
        case .server(let address, _): address.description
        }
    }
}

/// The data cannot be used as asked, for a reason that its operator can fix.
struct DataFailure: Error, CustomStringConvertible {
    let description: String
    let cause: (any Error)?

    init(_ description: String, cause: (any Error)? = nil) {
        (self.description, self.cause) = (description, cause)
    }
}
