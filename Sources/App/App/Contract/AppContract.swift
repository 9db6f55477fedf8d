/// Everything of an application that outlives a deploy: the names and types that it stores, or exchanges with other versions.
///
/// A member that names a type has an expression such as `[String: Seat?]`, whose names are built in or listed in `types`.
/// Lists are sorted by name unless their order has a meaning.
package struct AppContract: Codable, Equatable, Sendable {
    struct ComponentEntry: ContractEntry {
        var name: String
        var methods: [Method]
        /// The public routes that are not methods, such as `GET /files/**`.
        var routes: [String]
        var routeAudiences: [String: String]?
        var events: [Subscription]
        var sagas: [SagaEntry]
        var workflows: [WorkflowEntry]
        var jobs: [String]
        var settings: [SettingEntry]
        var partitionKey: Key?
        var migrations: [Migration]
        var limits: [RequestLimit.Rule]?
        /// The types of those `routes` that are streams. Their entries have the same members as those of workflows.
        var streams: [WorkflowEntry]?
    }

    struct Method: ContractEntry {
        var name: String
        /// `internal`, or the `Audience.text`, such as `users (author of the article) or scope admin`.
        var audience: String
        /// `safe`, `idempotent`, `other`, or `step` for a `StepMethod`.
        var effect: String
        var streaming: String?
        var route: String?
        var request: String
        var response: String
        /// The statuses of a success, with the default first; nil for an internal method, and for the usual 200 or 204.
        var statuses: [Int]?
        /// The request headers of the route, by the members that they carry.
        var headers: [String: String]?
        var responseHeaders: [String]?
        /// The member by which a repeated call is recognized.
        var idempotencyKey: String?

        var isPublic: Bool { audience != "internal" }
        /// The status of a success if `statuses` is nil.
        var usualStatus: Int { ["NoContent", "Reply<NoContent>"].contains(response) ? 204 : 200 }
    }

    struct Subscription: ContractEntry {
        var name: String
        var type: String
        /// Oldest first.
        var formerNames: [String]?

        /// The name under which it is stored and sent.
        var topic: String { formerNames?.first ?? name }
    }

    struct SagaEntry: ContractEntry {
        var name: String
        var state: String
        var steps: [Step]
    }

    struct Step: ContractEntry {
        var name: String
        /// The raw value of its `SagaStepRole`.
        var role: String?
        var compensates: Bool?
        /// True if it runs at the same time as the step before it.
        var parallel: Bool?
        /// The payload of the signal for which it waits.
        var signal: String?
    }

    struct WorkflowEntry: ContractEntry {
        var name: String
        var input: String
        var output: String
    }

    struct SettingEntry: ContractEntry {
        var name: String
        /// The type and range, such as `int 1..100`.
        var type: String
    }

    struct Key: Codable, Equatable, Sendable {
        /// `user` or `input`.
        var kind: String
        var tables: [Table]
    }

    struct Table: ContractEntry {
        var name: String
        /// The key column; nil for a local table.
        var column: String?
    }

    struct Migration: ContractEntry {
        var name: String
        var group: String
        /// Nil for a closure, and for a migration of Apus.
        var checksum: String?
        /// `compatible` or `breaking`.
        var compatibility: String
    }

    /// A type that has either `fields` or `cases`, or is coded as the single value `type`.
    struct Definition: ContractEntry {
        var name: String
        var type: String?
        var fields: [Field]?
        var cases: [Case]?
        /// The reason why the definition may be incomplete.
        var opaque: String?
    }

    struct Field: ContractEntry {
        /// The coding key. Those of nested containers are joined by dots, and a position in a list is `[0]`.
        var name: String
        var type: String
        /// True if the key may be missing.
        var optional: Bool?
        /// The integer value of the coding key, which replaces the position in gRPC.
        var number: Int?
    }

    struct Case: ContractEntry {
        var name: String
        /// The raw value or the coding key, if it differs from the name.
        var value: JSONValue?
        /// The associated values; nil if the case is coded as a single value.
        var fields: [Field]?

        var codedValue: JSONValue { value ?? .string(name) }
    }

    /// The format that this version writes, and the newest that it reads.
    static let currentFormat: Int = 1

    var format: Int = Self.currentFormat
    var application: String
    var components: [ComponentEntry]
    var types: [Definition]
    var hasMillisecondDates: Bool?
    /// The places of tokens besides `Authorization: Bearer`, such as `header X-API-Key`.
    var tokenPlaces: [String]?
    /// The type of the body of errors; nil for `Problem`.
    var errorBody: String?

    /// Returns whether a group of migrations belongs to Apus. Such a group has only its own tables, and databases do not
    /// compare its checksums.
    static func isLibraryGroup(_ group: String) -> Bool { group.hasPrefix("apus") }
}

protocol ContractEntry: Codable, Equatable, Sendable {
    var name: String { get }
}

extension Array where Element: ContractEntry {
    subscript(named name: String) -> Element? { first { $0.name == name } }

    func missing(from others: [Element]) -> [Element] { filter { others[named: $0.name] == nil } }
}
