extension WorkflowHandle {
    /// A run that was started with an ID, and may have been purged since.
    private struct Earlier {
        let id: String
        /// It is empty for a run from before IDs were recorded.
        let fingerprint: String
        let isUnfinished: Bool

        /// The end of the fingerprint that names the caller; nil if the run belongs to every caller.
        var callerSuffix: String? {
            fingerprint.firstRange(of: Fingerprint.separator).map { String(fingerprint[$0.lowerBound...]) }
        }
    }

    /// Creates a run if the transaction commits. An ID starts at most one run for each partition key, until
    /// `ComponentContext.sagaIDRetention` has passed since its end. Only the same `Caller` can repeat the start.
    ///
    /// - Parameters:
    ///   - input: a repetition must encode to the same JSON, so leave out the current time and sets.
    ///   - priority: from -9 to 9, as for a job.
    /// - Returns: false for a repetition, whether the run has ended or not.
    /// - Throws: `Problem` 409 if the ID was used by another caller or with another input.
    @discardableResult
    public func start(id: String, _ input: Input, priority: Int = 0, in sql: any SQLConnection) throws -> Bool {
        try begin(id, input, priority: priority, replacesEnded: false, in: sql)
    }

    /// Creates a run like `start`, but also if an earlier run with the ID has ended. That run's history and result are deleted.
    ///
    /// A repetition is recognized only until the new run has ended, so use `once` if a client may repeat it later.
    ///
    /// - Returns: false if an unfinished run has the ID and this input.
    /// - Throws: `Problem` 409 if an unfinished run has the ID and another input or caller, or if the `Caller` is a user who
    ///   has not started the earlier run.
    @discardableResult
    public func restart(id: String, _ input: Input, priority: Int = 0, in sql: any SQLConnection) throws -> Bool {
        try begin(id, input, priority: priority, replacesEnded: true, in: sql)
    }

    /// All reads come before the writes, so that they share their round trip with other transactions.
    private func begin(_ id: String, _ input: Input, priority: Int, replacesEnded: Bool, in sql: any SQLConnection)
        throws -> Bool
    {
        try app.withRun(id, of: workflow.name) { worker, id, keylessID in
            let digest: String = try Fingerprint.of(input)
            var suffix: String = RunID.callerSuffix
            // A run may be older than the declaration of the partition key.
            if let earlier = try Self.earlier(among: id == keylessID ? [id] : [id, keylessID], in: sql) {
                guard replacesEnded, !earlier.isUnfinished else {
                    if earlier.fingerprint == digest + suffix { return false }
                    guard earlier.callerSuffix ?? suffix == suffix,
                        try worker.hasBegun(earlier.id, with: input, in: sql) ?? (earlier.callerSuffix == nil)
                    else { throw CallerTag.conflict }
                    return false
                }
                // Work without a caller acts for the application, and leaves the ID to its user.
                let owner: String = earlier.callerSuffix ?? suffix
                guard owner == suffix || Caller.current.subject == nil else { throw CallerTag.conflict }
                suffix = owner
                try sql.execute(each: ["DELETE FROM apus_saga_ids WHERE id = \(RunID.workflowPrefix + id)"])
                try worker.restart(id, as: workflow.name, input: input, priority: priority, in: sql)
            } else {
                try worker.add(id, as: workflow.name, input: input, delay: .zero, priority: priority, in: sql)
            }
            let key: String? = KeyedSagaID.key(of: id)
            try sql.execute(each: [RunID.insertion(RunID.workflowPrefix + id, fingerprint: digest + suffix, key: key)])
            return true
        }
    }

    private static func earlier(among ids: [String], in sql: any SQLConnection) throws -> Earlier? {
        for id in ids {
            // Unlike `query(each:)`, a single query is rehearsed together with those of other transactions.
            let lookUp: SQLQuery = """
                SELECT (\(RunID.lookUp(RunID.workflowPrefix + id))) AS fingerprint,
                    (SELECT phase FROM apus_workflows WHERE id = \(id)) AS phase
                """
            guard let row = try sql.queryOne(lookUp) else { continue }
            let fingerprint: String? = try row.decode("fingerprint", as: String?.self)
            let phase: String? = try row.decode("phase", as: String?.self)
            guard fingerprint != nil || phase != nil else { continue }
            let isUnfinished: Bool = phase.map { WorkflowStatus.Phase(rawValue: $0)?.isFinal != true } ?? false
            return Earlier(id: id, fingerprint: fingerprint ?? "", isUnfinished: isUnfinished)
        }
        return nil
    }
}
