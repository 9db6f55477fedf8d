public import ApusPostgres
public import Foundation

/// The operator's choice of where an application keeps its data.
public struct DataSettings: Sendable, Equatable {
    /// The data directory.
    public var directory: URL
    /// The PostgreSQL database. Nil means SQLite files in `directory`.
    public var database: PostgresAddress?
    /// The streaming replicas of `database` that serve reads.
    public var replicas: [PostgresAddress] = []
    /// The directory of the key files. Nil means `directory`.
    public var keys: URL?
    /// The variables that have the secrets and keys of the components.
    var secrets: SecretSource = SecretSource()
    /// Whether data without partitions becomes the first partition. Data that has partitions keeps them in any case.
    package var isPartitioned: Bool = false
    /// The process's one budget of connections to each PostgreSQL server. Nil gives each database its own connections.
    public var connections: PostgresConnections?

    /// The limit of `connections`. Setting it creates a new budget.
    public var maxConnections: Int? {
        get { connections?.limit }
        set { connections = newValue.map(PostgresConnections.init) }
    }

    /// The value behind `RuntimeSettings.usesPostgresEngines`, which has no effect without a `database`.
    public var prefersPostgresEngines: Bool = false
    /// The tokens by which the operator gives up data that the `SchemaRecord` misses.
    var startEmptyTokens: [String] = []

    var usesPostgresEngines: Bool { prefersPostgresEngines && database != nil }

    /// Creates settings that keep SQLite files and keys in `directory`.
    public init(directory: URL) {
        self.directory = directory
    }

    /// The location of the databases, unless a move has taken them elsewhere.
    public var location: DataLocation { database.map { .server($0, replicas: replicas) } ?? .directory(directory) }

    var keyDirectory: URL { keys ?? directory }
}
