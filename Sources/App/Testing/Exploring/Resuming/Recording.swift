/// The stored states of one run of a scenario. Users commit its JSON, so a later release may only add optional members.
struct Recording: Codable, Sendable {
    /// Bytes, which are encoded as a string if they are UTF-8, and otherwise as numbers.
    struct Blob: Codable, Hashable, Sendable {
        let bytes: [UInt8]

        init(_ bytes: some Sequence<UInt8>) { self.bytes = Array(bytes) }

        init(from decoder: any Decoder) throws {
            bytes = try (try? String(from: decoder)).map { Array($0.utf8) } ?? [UInt8](from: decoder)
        }

        func encode(to encoder: any Encoder) throws {
            guard let text = String(validating: bytes, as: UTF8.self) else { return try bytes.encode(to: encoder) }
            try text.encode(to: encoder)
        }
    }

    /// A file of the data directory, or a key of the coordination store.
    struct Entry: Codable, Hashable, Sendable {
        let name: Blob
        let value: Blob
    }

    struct PublishedEvent: Codable, Sendable {
        let topic: String
        let id: String
        let key: String?
        let body: Blob
        let headers: [String: String]

        var message: Message { Message(id: id, key: key, body: body.bytes, headers: headers) }
    }

    struct Subscription: Codable, Hashable, Sendable {
        let topic: String
        let component: String
    }

    struct State: Codable, Sendable {
        /// The moment of the state, such as "after seats commits INSERT holds".
        let moment: String
        /// The time of day, since 1970.
        let milliseconds: Int64
        let revision: Int64
        /// The indices in `statements` that create each database, by its path. Those that have not changed are left out.
        var databases: [String: [Int]]
        /// The keys of the coordination store that have no lease, including the settings; nil if they have not changed.
        let keys: [Entry]?
        /// The number of `events` that have reached the broker.
        let published: Int
        /// For each of `subscriptions`, the indices of the `events` that it has not acknowledged.
        var pending: [[Int]] = []
    }

    var components: [String]
    /// The record of the installation, and the keys of components.
    var files: [Entry] = []
    var subscriptions: [Subscription] = []
    var events: [PublishedEvent] = []
    var states: [State] = []
    /// The SQL of all states, each statement once.
    var statements: [String] = []
}
