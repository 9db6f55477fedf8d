/// Declares how a component's data is split into partitions. Its sagas and its records for deduplication follow the key.
///
///     static let partitionKey: PartitionKey? = .user(tables: ["bookings": "buyer"])
///
/// A handler must touch only the rows of its own key. Equal keys of all components are in the same partition.
public struct PartitionKey: Sendable {
    let isUser: Bool
    package let tables: [(name: String, id: String)]
    let groups: [PartitionedTables]
    let local: [String]

    /// Partitions by user: the one that a `UserKeyed` input names, or else the `Caller`.
    ///
    /// Steps, events and methods that are exposed to `.anyone` have no caller, so their inputs must be `UserKeyed`.
    ///
    /// - Parameters:
    ///   - tables: each table with its key column, after the tables that it refers to. The column has text or integers, is not
    ///     nullable, never changes, and is part of every primary key and unique index.
    ///   - groups: tables whose rows follow an ID instead, such as orders and their lines. No two keys may have the same ID.
    ///   - local: the other tables, such as those that migrations fill. Each partition has its own rows, which end with it.
    public static func user(
        tables: KeyValuePairs<String, String> = [:], groups: [PartitionedTables] = [], local: [String] = []
    ) -> PartitionKey {
        PartitionKey(isUser: true, tables: tables.map { ($0.key, $0.value) }, groups: groups, local: local)
    }

    /// Partitions by a key that every input and event has as a `PartitionKeyed`, and every route as the parameter `{key}`.
    ///
    /// The parameters are those of `user(tables:groups:local:)`.
    public static func input(
        tables: KeyValuePairs<String, String> = [:], groups: [PartitionedTables] = [], local: [String] = []
    ) -> PartitionKey {
        PartitionKey(isUser: false, tables: tables.map { ($0.key, $0.value) }, groups: groups, local: local)
    }

    /// - Throws: `Problem` 401 if the key is the caller, and there is none.
    func value(for input: Any) throws -> String {
        let input: Any = (input as? any InputEnvelope)?.content ?? input
        let key: String? = isUser ? (input as? any UserKeyed)?.userKey : (input as? any PartitionKeyed)?.partitionKey
        return try key ?? Caller.current.user
    }

    /// Returns what the developer must do so that an input has a key, or nil if it has one.
    func advice(for input: Any.Type, hasCaller: Bool) -> String? {
        if let envelope = input as? any InputEnvelope.Type {
            return advice(for: envelope.contentType, hasCaller: false)
        }
        if isUser { return hasCaller || input is any UserKeyed.Type ? nil : "make \(input) conform to `UserKeyed`" }
        return input is any PartitionKeyed.Type ? nil : "make \(input) conform to `PartitionKeyed`"
    }
}

/// An input or event that names its user, for components with `PartitionKey.user`.
public protocol UserKeyed {
    /// The user whose rows the handler touches. It selects the partition, and is not compared with the `Caller`.
    var userKey: String { get }
}

/// An input or event that has a key, for components with `PartitionKey.input`.
public protocol PartitionKeyed {
    /// The value of the key columns in the rows that the handler touches, with integers in decimal.
    var partitionKey: String { get }
}

/// The input of a method that has its key in an input of the application.
protocol InputEnvelope {
    static var contentType: any Decodable.Type { get }
    var content: Any { get }
}

extension StepMethod.Call: InputEnvelope {
    static var contentType: any Decodable.Type { Input.self }
    var content: Any { input }
}
