/// The content of a partition's control database, as a new owner, another partition or a command reads it.
struct PartitionSnapshot: Sendable {
    static let catalogTable: String = "apus_partition_known_catalog"

    static let migration: SQLMigration = SQLMigration(
        "1 generations", group: "apus.partition-recovery",
        statements: [
            "CREATE TABLE apus_partition_generations (slot BIGINT PRIMARY KEY, generation BIGINT NOT NULL)",
            "CREATE TABLE apus_partition_known_catalog (catalog TEXT NOT NULL)",
            """
            CREATE TABLE apus_partition_losses (
                slot BIGINT NOT NULL, kind TEXT NOT NULL, peer BIGINT NOT NULL, at_ms BIGINT NOT NULL)
            """,
            """
            CREATE TABLE apus_partition_kept_rows (
                at_ms BIGINT NOT NULL, slot BIGINT NOT NULL, table_name TEXT NOT NULL, content TEXT NOT NULL)
            """,
        ])

    var states: [Int: SlotState]
    /// For each slot, the version of the catalog under which it last arrived here.
    var generations: [Int: Int] = [:]
    /// The latest catalog that an owner has acted on, or that a cancellation has stored here.
    var catalog: PartitionCatalog?
    var report: MoveReport?
    /// The result of `ServerRun.hasChanged`, for the readers that decide whether the states can be trusted.
    var mayHaveLostCommits: Bool = false

    /// The latest version of the catalog that the states can depend on.
    var version: Int { max(catalog?.version ?? 0, report?.version ?? 0) }

    /// Returns 0 for a slot that has never moved. Every move raises it.
    func generation(of slot: Int) -> Int { generations[slot, default: 0] }

    /// Returns whether the partition serves a slot that it has got in the catalog's current resharding.
    func hasReceived(_ slot: Int, in catalog: PartitionCatalog) -> Bool {
        states[slot]?.isServed == true && generation(of: slot) >= catalog.startVersion ?? 0
    }

    /// Returns whether the partition may have released a slot in a commit that it has lost.
    func mayHaveReleased(_ slot: Int) -> Bool {
        states[slot]?.phase == .suspended || mayHaveLostCommits && states[slot]?.isServed == true
    }

    static func read(_ connection: any SQLConnection) throws -> PartitionSnapshot {
        // The states are then at least as new as the report, and at most as new as the rest.
        let report: MoveReport? = try MoveReport.read(connection)
        var snapshot = PartitionSnapshot(states: try SlotState.read(connection), report: report)
        if try migration.isApplied(in: connection) {
            for row in try connection.query("SELECT slot, generation FROM apus_partition_generations") {
                snapshot.generations[try row.decode(at: 0)] = try row.decode(at: 1, as: Int.self)
            }
            snapshot.catalog = try PartitionCatalog.read(from: catalogTable, connection)
        }
        snapshot.deriveMissingGenerations()
        return snapshot
    }

    static func write(generations: [Int: Int], _ connection: any SQLConnection) throws {
        try connection.execute(each: generations) {
            """
            INSERT INTO apus_partition_generations (slot, generation) VALUES (\($0.key), \($0.value))
            ON CONFLICT (slot) DO UPDATE SET generation = excluded.generation
            """
        }
    }
}
