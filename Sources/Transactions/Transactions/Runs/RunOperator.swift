/// Operates all runs of one database. The command line, the console and the application's own API all use it.
package struct RunOperator: Sendable {
    package let engines: [any RunEngine]

    package init(_ engines: [any RunEngine]) {
        self.engines = engines
    }

    package func list(_ query: RunQuery) async throws -> RunListing {
        RunListing(merging: try await pages(of: query).map(\.listing), for: query)
    }

    /// Returns nil if there is no such run.
    package func detail(_ lookup: RunLookup) async throws -> RunDetail? { try await find(lookup)?.detail }

    /// - Throws: `SagaError` if the action is rejected; `SQLError`.
    package func perform(_ request: RunRequest) async throws {
        let lookup = RunLookup(id: request.run.id, type: request.run.type, includesValues: false)
        guard let found = try await find(lookup) else {
            throw SagaError(.notFound, "the run has been purged, or has moved to another partition")
        }
        try await found.engine.perform(request)
    }

    /// Applies an action to one page of runs. A run that rejects it does not keep it from the others.
    ///
    /// - Throws: `SagaError` for an invalid author or reason; `SQLError`.
    package func perform(_ batch: RunBatch) async throws -> RunBatch.Outcome {
        try SagaStepRecord.Intervention.validate(person: batch.by, reason: batch.reason)
        var query: RunQuery = batch.query
        query.limit = RunBatch.maxRuns
        query.readsAllPages = true
        let pages: [(engine: any RunEngine, listing: RunListing)] = try await pages(of: query)
        let merged = RunListing(merging: pages.map(\.listing), for: query)
        var left: Set<RunSummary> = Set(merged.runs)
        var outcome = RunBatch.Outcome(next: merged.next)
        for (engine, listing) in pages {
            let requests: [RunRequest] = listing.runs.filter { left.remove($0) != nil }.map(batch.request)
            guard !requests.isEmpty else { continue }
            let rejections: [SagaError] = try await engine.perform(each: requests)
            outcome.count += requests.count - rejections.count
            outcome.rejections += rejections.map(\.message)
        }
        return outcome
    }

    /// Returns false if this database has no such job or workflow.
    package func perform(_ request: RunPauseRequest) async throws -> Bool {
        for engine in engines where try await engine.perform(request) { return true }
        return false
    }

    private func engines(of type: RunType?) -> [any RunEngine] {
        engines.filter { engine in type.map(engine.runTypes.contains) ?? true }
    }

    private func pages(of query: RunQuery) async throws -> [(engine: any RunEngine, listing: RunListing)] {
        var pages: [(engine: any RunEngine, listing: RunListing)] = []
        for engine in engines(of: query.type) { pages.append((engine, try await engine.runs(matching: query))) }
        return pages
    }

    private func find(_ lookup: RunLookup) async throws -> (engine: any RunEngine, detail: RunDetail)? {
        for engine in engines(of: lookup.type) {
            if let detail = try await engine.run(withID: lookup.id, includesValues: lookup.includesValues) {
                return (engine, detail)
            }
        }
        return nil
    }
}
