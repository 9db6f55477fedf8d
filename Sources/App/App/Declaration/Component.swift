/// A part of an application with a database of its own, which can run in a process of its own.
public protocol Component: SendableMetatype {
    /// Up to 30 lowercase letters and digits, beginning with a letter. The default is made from the name of the type.
    ///
    /// It names the database, so set it to the old one before you rename the type.
    static var name: String { get }
    /// The schema of the database. Append new migrations, and never change one that has run.
    static var migrations: [SQLMigration] { get }
    /// The events that `build` handles. Publishers read this list, so that events are kept while the component is down.
    static var subscriptions: [any AnyEvent] { get }
    /// The key by which the data is split into partitions; the default is none. It must not change once it has run.
    ///
    /// With a key, `build` runs for each partition that a process takes over, and once more for its public port.
    static var partitionKey: PartitionKey? { get }
    /// The secrets that `build` reads. A start checks this list before it touches any data.
    static var secrets: [Secret] { get }
    /// The plain variables that the component reads. A start checks them with the secrets.
    static var variables: [any AnyVariable] { get }
    /// Whether the component uses `app.mail`. Outside development, its process then starts only with a mail server.
    static var sendsMail: Bool { get }
    /// Whether the component has a random key of 32 bytes outside its database, which it reads as `app.key`.
    ///
    /// The first start creates the file `NAME.key`, and backups include it. The variable `APPLICATION_NAME_KEY` replaces the file.
    static var hasKey: Bool { get }
    /// The kind of its database. The default is `.standard`.
    static var storage: ComponentStorage { get }
    /// The names of the sagas that a `SagaCoordinator` may have left unfinished before the component existed.
    ///
    /// They must keep their own steps: those of `call`, `tcc` and `transaction` would skip the undo of an earlier action, which
    /// has no barrier. The first start with `.standard` fails if a saga with another name is unfinished.
    static var adoptedSagas: [String] { get }
    /// The new name of each saga from before the component existed, by its old name.
    ///
    /// The new saga takes a start with the ID of an old one for a repetition. A saga that keeps its name needs no entry,
    /// and one that nothing replaces maps to itself.
    static var replacedSagas: [String: String] { get }
    /// The policy of `Peer.call` to this component, except `at` a partition. The default is `.peerCalls`.
    ///
    /// `apus ctl config set resilience COMPONENT JSON` changes it while the application runs.
    static var callPolicy: ResiliencePolicy.Configuration { get }
    /// The names of the policies that `build` creates with `policy`, so that other processes can list them.
    static var policyNames: [String] { get }

    /// Declares the methods, routes, sagas, event handlers and jobs.
    ///
    /// It must not query the database or call a peer: nothing runs yet, and `describe`, `manifest` and `contract` call it
    /// without data.
    static func build(_ app: ComponentContext) async throws

    /// Resets the static variables in which the component keeps state. The default does nothing.
    ///
    /// Only `App.explore` calls it, after a crash, because its simulated processes share the memory of a real one.
    static func resetStaticState() async
}

extension Component {
    /// A name that is derived from the name of the type, such as `seats` for `Seats`.
    public static var name: String { DeclaredName.standard(for: Self.self) }
    /// No migrations, so the component has no tables of its own.
    public static var migrations: [SQLMigration] { [] }
    /// No subscriptions, so the component handles no events.
    public static var subscriptions: [any AnyEvent] { [] }
    /// Nil, so the data is not partitioned.
    public static var partitionKey: PartitionKey? { nil }
    /// No secrets.
    public static var secrets: [Secret] { [] }
    /// No variables.
    public static var variables: [any AnyVariable] { [] }
    /// False, so the component needs no mail server.
    public static var sendsMail: Bool { false }
    /// False, so the component has no key.
    public static var hasKey: Bool { false }
    /// A database with the tables of Apus for sagas, events and jobs.
    public static var storage: ComponentStorage { .standard }
    /// No sagas from before the component existed.
    public static var adoptedSagas: [String] { [] }
    /// No sagas are replaced by default.
    public static var replacedSagas: [String: String] { [:] }
    /// The standard policy, with a deadline of 10 s and retries.
    public static var callPolicy: ResiliencePolicy.Configuration { .peerCalls }
    /// No policies of the component's own.
    public static var policyNames: [String] { [] }
    /// Does nothing.
    public static func resetStaticState() async {}

    /// The migrations of a test's database, which always has the tables of Apus.
    package static var allMigrations: [SQLMigration] {
        // A service that used the libraries by hand has their migrations in its own list.
        let (first, second): ([SQLMigration], [SQLMigration]) =
            hasStandardTables ? (ComponentTables.migrations, migrations) : (migrations, ComponentTables.migrations)
        return first + second.filter { later in !first.contains { $0.label == later.label } }
    }

    static var hasStandardTables: Bool { if case .standard = storage { true } else { false } }
    package static var hasDatabase: Bool { if case .stateless = storage { false } else { true } }
    /// Whether it runs in partitions, by its key or by its adopted schema.
    package static var isPartitionable: Bool { schema.partitioning != nil }

    static var hasAuthStore: Bool {
        let oauth: SQLMigration = AuthStore.oauthMigration
        return migrations.contains { $0.group == oauth.group && $0.name == oauth.name }
    }

    static var hasBackgroundTables: Bool { migrations.contains { $0.label == BackgroundTables.keys.label } }

    private static func partitioning(by key: PartitionKey) -> DatabaseSchema.Partitioning {
        if hasBackgroundTables { return BackgroundTables.addingRuns(to: key.partitioning) }
        var partitioning: DatabaseSchema.Partitioning = key.partitioning
        // A component lists these standard tables only for a worker of its own, whose runs could never move.
        if migrations.contains(where: { $0.label == WorkflowWorker.migrations[0].label }) {
            partitioning.immovableTables["apus_workflows"] = PartitionKey.keylessRuns
        }
        return partitioning
    }

    static var schema: DatabaseSchema {
        var schema = DatabaseSchema(name, migrations: hasStandardTables ? allMigrations : migrations)
        schema.hasKey = hasKey
        if hasAuthStore { schema.afterDataLoss = AuthStore.endAllSessions }
        if hasStandardTables {
            schema.beforeMigration = { stored in try await stored.database.read { try checkAdoption(of: stored, $0) } }
        }
        guard let key = partitionKey else { return schema }
        schema.partitioning = partitioning(by: key)
        schema.check = { stored, connection in
            // The tables of a newer version have keys that this one does not know. It moves no rows while they exist.
            // Those of optional migrations exist only in some databases, so they cannot be declared, and never move.
            let others: [String] = try stored.migrationHistory(connection).namesUnknown(to: stored.schema.migrations)
            try key.check(
                of: stored.schema.name, ignoring: [stored.mark.table, stored.residenceTable, stored.keyTable] + others,
                isOnServer: stored.isOnServer, connection)
        }
        return schema
    }

    /// Creates and checks the tables in a temporary database, which stands in for all partitions.
    package static func prepare(_ database: any SQLDatabase, isOnServer: Bool = false) async throws {
        try await database.migrate(allMigrations + (partitionKey == nil ? [] : PartitionKey.migrations))
        try await database.read { [name, partitionKey] in try partitionKey?.check(of: name, isOnServer: isOnServer, $0)
        }
    }

    package static var eventSubscriptions: [EventSubscription] {
        subscriptions.flatMap(\.topics).map { EventSubscription(of: name, to: $0) }
    }

    package static func install(in app: ComponentContext) async throws {
        guard hasDatabase || migrations.isEmpty else { throw AppError("\(Self.self) is stateless, but has migrations") }
        app.component = Self.self
        app.hasDatabase = hasDatabase
        if let partitionKey { app.follow(partitionKey) }
        try app.environment.secrets.check(variables)
        try await build(app)
        if queuesMail { app.declareMailJob() }
        if let secret = app.parts.secrets.first(where: { !secrets.contains($0) }) {
            throw AppError("\(Self.self) reads the secret \(secret.name); add it to `static let secrets: [Secret]`")
        }
        if let name = app.parts.policies.first(where: { !policyNames.contains($0) }) {
            throw AppError("\(Self.self) has the policy '\(name)'; add it to `static let policyNames: [String]`")
        }
        let sagas: [String] = app.runEngines.compactMap { $0 as? SagaCoordinator }.flatMap(\.outlines).map(\.name)
        if app.parts.error == nil, let name = adoptedSagas.first(where: { !sagas.contains($0) }) {
            throw AppError("\(Self.self) has '\(name)' in `adoptedSagas`, but declares no such saga")
        }
        let successors: [String] = replacedSagas.filter { $0.key != $0.value }.values.sorted()
        if app.parts.error == nil, let name = successors.first(where: { !sagas.contains($0) }) {
            throw AppError("\(Self.self) has '\(name)' in `replacedSagas`, but declares no such saga")
        }
        if !hasStandardTables, let user = app.userOfStandardTables {
            throw AppError("\(Self.self) has \(user), which needs the `storage` `.standard`")
        }
        let kinds: [String] = app.worker?.outlines.map(\.name) ?? []
        if !hasBackgroundTables, kinds.contains(where: { !$0.hasPrefix(BackgroundTables.schedulePrefix) }) {
            throw AppError(
                "\(Self.self) has a job or workflow; add `BackgroundTables.migrations` to its `migrations`")
        }
        app.checkKeysOfRoutes()
        if app.partition != nil, partitionKey != nil {
            app.serveForwardedEvents()
            app.serveForwardedRoutes()
        }
        try app.installStreams(migrations: migrations)
        try app.applyRequestRules()
        try app.checkDocumentedRoutes()
        if hasStandardTables { ComponentTables.schedulePurge(in: app, subscriptions: eventSubscriptions) }
        try app.finishBuilding()
        let listed = Set(subscriptions.flatMap(\.topics))
        let handled = Set(app.parts.handlers.map(\.subscription.topic.name))
        if let event = handled.subtracting(listed).min() {
            throw AppError(
                "\(Self.self) handles the event '\(event)'; add it to `static let subscriptions: [any AnyEvent]`")
        }
        if let event = listed.subtracting(handled).min() {
            throw AppError("\(Self.self) subscribes to the event '\(event)', but has no handler; add one with `app.on`")
        }
        for subscription in eventSubscriptions { try subscription.topic.validate() }
    }
}
