/// The record of a saga's or workflow's ID in `apus_saga_ids`, by which a repeated start is recognized.
///
/// The record outlives the run's row, until `SagaIDPurge` deletes it.
enum RunID {
    /// Begins the record of a workflow's ID. No saga's ID begins like that, because its name is not empty.
    static let workflowPrefix: String = "///"

    /// The end of the fingerprints of the current caller.
    static var callerSuffix: String { Fingerprint.separator + CallerTag.current }

    static func lookUp(_ id: String) -> SQLQuery { "SELECT fingerprint FROM apus_saga_ids WHERE id = \(id)" }

    /// Finds the record of either ID. A saga from before its component had a key has the plain one.
    static func lookUp(_ id: String, or plainID: String) -> SQLQuery {
        """
        SELECT fingerprint FROM apus_saga_ids WHERE id = \(id)
        UNION ALL SELECT fingerprint FROM apus_saga_ids WHERE id = \(plainID)
        """
    }

    static func insertion(_ id: String, fingerprint: String, key: String?) -> SQLQuery {
        // A statement that is put together with `SQLQuery.trailing` would cost each start further allocations.
        guard let key else { return "INSERT INTO apus_saga_ids (id, fingerprint) VALUES (\(id), \(fingerprint))" }
        return "INSERT INTO apus_saga_ids (id, fingerprint, partition_key) VALUES (\(id), \(fingerprint), \(key))"
    }
}
