/// The key on which the current task of a partitioned component works.
enum KeyScope {
    @TaskLocal static var key: String?
    /// Whether the call comes from a partition in this process, where it probably holds a pass already.
    @TaskLocal static var isNested: Bool = false

    /// Runs work on a key, and ends the pass.
    ///
    /// - Throws: `WrongPartition` only for repeatable work, which has lost its key after a wait and can begin again at the owner.
    static func run<Value>(_ key: String, pass: PartitionPass?, isRepeatable: Bool, _ body: () async throws -> Value)
        async throws -> Value
    {
        defer { pass?.end() }
        do {
            return try await $key.withValue(key) {
                try await PartitionPass.$current.withValue(pass) { try await body() }
            }
        } catch is WrongPartition where !isRepeatable {
            throw Problem.badGateway("The data moved during the request, which may have taken effect.")
        }
    }
}

/// Takes a pass for each access, because a handler has given up its own if it has waited for a saga.
final class KeyedDatabase: SQLDatabase {
    private let database: any SQLDatabase
    private let partition: Partition

    init(_ database: any SQLDatabase, of partition: Partition) {
        self.database = database
        self.partition = partition
    }

    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await withPass { try await database.read(body) }
    }

    func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await withPass { try await database.transaction(body) }
    }

    func query(_ query: SQLQuery) async throws -> [SQLRow] { try await withPass { try await database.query(query) } }

    func withPass<T>(_ body: () async throws -> T) async throws -> T {
        guard let key = KeyScope.key else { return try await body() }
        let pass = try await partition.reenter(key)
        defer { pass.end() }
        return try await body()
    }
}

extension KeyedDatabase: CrashStoring {
    var crashStorage: CrashStorage? { (database as? any CrashStoring)?.crashStorage }
}

extension KeyedDatabase: RenewingDatabase {
    /// It takes no pass, because the work whose claim it renews has one.
    func renewal<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await database.runRenewal(body)
    }
}

extension KeyedDatabase: SharedPolling {
    var sharesPoll: Bool { database.sharedPoll != nil }

    func wait(until condition: @escaping Condition) async { await database.sharedPoll?.wait(until: condition) }
}

extension ComponentContext {
    /// Runs `body` as work on a partition key, as handlers are. Jobs, steps and services need it for sagas and `once`.
    ///
    /// - Throws: `Problem` 503 if another partition has the key, and 502 if it moves while `body` waits for a saga.
    public func withKey<Value>(_ key: String, _ body: () async throws -> Value) async throws -> Value {
        let pass: PartitionPass?
        do { pass = try await partition?.reenter(key) } catch is WrongPartition { throw Problem.keyIsElsewhere }
        return try await KeyScope.run(key, pass: pass, isRepeatable: false, body)
    }

    /// Runs a part of a transaction as work on a partition key, to enqueue a job in a schedule or in the step of a saga.
    ///
    /// - Throws: `Problem` 503 if another partition has the key, or is taking it over.
    public func withKey<Value>(_ key: String, in _: any SQLConnection, _ body: () throws -> Value) throws -> Value {
        let pass: PartitionPass? = partition?.enterImmediately(slot: PartitionRoute.slot(of: key))
        guard partition == nil || pass != nil else { throw Problem.keyIsElsewhere }
        // The pass outlasts the body, because a move would leave a later commit behind.
        defer { TransactionEnd.perform { pass?.end() } }
        return try KeyScope.$key.withValue(key, operation: body)
    }

    /// Returns the key of the current work, or nil in a component without a `partitionKey`.
    func currentKey() throws -> String? {
        guard let partitionKey else { return nil }
        if let key = KeyScope.key { return key }
        let kind = partitionKey.isUser ? "user" : "key"
        throw AppError("\(instance.component) is partitioned, and this work has no \(kind); wrap it in `app.withKey`")
    }
}

extension Problem {
    /// The 503 response to work whose key is in another partition, and which cannot be forwarded.
    public static let keyIsElsewhere: Problem = .unavailable(
        "The data of this request is in another partition.", policy: "partition", retryAfter: .seconds(1))
}
