import ApusCoordination
import ApusPrimitives
import Foundation

/// Lists, inspects and operates the jobs, workflows and sagas of one component, in all of its partitions.
///
/// It is meant for an application's own admin page, and checks no permission: protect the methods that use it. Actions are
/// recorded with the current `Caller`. All methods throw the errors of the database, and `Problem` 503 or 504 if a partition
/// is unavailable.
public struct ComponentRuns: Sendable {
    private static let timeout: Duration = .seconds(5)
    /// The limit of every kind, key, tenant and cursor. No stored ID is longer.
    private static let maxTextBytes: Int = 1_100

    fileprivate let app: ComponentContext

    /// Returns the newest runs that meet all given conditions.
    ///
    /// - Parameters:
    ///   - kind: the name of a job, workflow or saga.
    ///   - partitionKey: nil lists the runs of all keys, and not only those of the current one.
    ///   - limit: 1 to 200; other values are clamped.
    ///   - cursor: the `next` of the previous page.
    /// - Throws: `Problem` 400 for an invalid cursor or text.
    public func list(
        kind: String? = nil, status: RunStatus? = nil, tenant: String? = nil, partitionKey: String? = nil,
        limit: Int = 50,
        after cursor: String? = nil
    ) async throws -> RunList {
        try Self.check([kind, tenant, partitionKey, cursor])
        var query = RunQuery(limit: limit)
        query.kind = kind
        query.status = status
        query.tenant = tenant
        query.idPrefix = partitionKey.map { KeyedSagaID.make("", key: $0) }
        query.before = try cursor.map(Self.position)
        var pages: [RunListing] = []
        for route in try routes(for: partitionKey) {
            pages.append(try await call(RunAPI.listPath, query, at: route) { try await $0.list(query) })
        }
        let listing = RunListing(merging: pages, for: query)
        return RunList(
            runs: listing.runs.map(RunInfo.init), next: listing.next.map { "\($0.startedAt):\($0.id)" },
            pausedKinds: listing.pausedKinds)
    }

    /// Returns a run with its input, results and signals, or nil if there is none or it has been purged.
    ///
    /// - Throws: `Problem` 400 for an invalid text.
    public func details(of id: RunIdentifier) async throws -> RunDetails? {
        try await find(id, includesValues: true).map { RunDetails($0.detail) }
    }

    /// Gives a parked run new attempts, resumes a failed one, or makes the next attempt of a run due now.
    ///
    /// - Parameter reason: 1 to 500 characters, which operators see in the run's history.
    /// - Throws: `Problem` 404 if there is no such run, 409 if its status does not allow it, and 422 for an invalid reason.
    public func retry(_ id: RunIdentifier, reason: String) async throws {
        try await perform(RunAction(.retry), on: id, reason: reason)
    }

    /// Continues a failed workflow from the latest step with this name. That step and the later ones run again.
    ///
    /// It throws as `retry(_:reason:)`.
    public func resume(_ id: RunIdentifier, fromStep step: String, reason: String) async throws {
        try await perform(RunAction(.resume, step: step), on: id, reason: reason)
    }

    /// Cancels a run. A saga compensates its steps, and a workflow cleans up. It throws as `retry(_:reason:)`.
    public func cancel(_ id: RunIdentifier, reason: String) async throws {
        try await perform(RunAction(.cancel), on: id, reason: reason)
    }

    /// Starts no further attempts of a kind of job or workflow, until `unpause(kind:)`. Running attempts finish.
    ///
    /// If it throws, the kind may be paused in only some partitions; call it again.
    ///
    /// - Throws: `Problem` 404 if the component has no such job or workflow.
    public func pause(kind: String) async throws { try await setPaused(true, kind: kind) }

    /// Lets a paused kind run again. It throws as `pause(kind:)`.
    public func unpause(kind: String) async throws { try await setPaused(false, kind: kind) }

    private static var author: String { Caller.current.subject ?? "the application" }

    private func setPaused(_ isPaused: Bool, kind: String) async throws {
        try Self.check([kind])
        let request = RunPauseRequest(kind: kind, isPaused: isPaused, by: Self.author)
        var isKnown: Bool = false
        for route in try routes(for: nil) {
            if try await call(RunAPI.pausePath, request, at: route, local: { try await $0.perform(request) }) {
                isKnown = true
            }
        }
        guard isKnown else { throw Problem.notFound("There is no such job or workflow.") }
    }

    private func perform(_ action: RunAction, on id: RunIdentifier, reason: String) async throws {
        guard let (route, detail) = try await find(id, includesValues: false) else {
            throw Problem.notFound("There is no such run.")
        }
        let request = RunRequest(
            requestID: UUID().uuidString, run: detail.summary.reference, action: action, payload: "",
            by: Self.author, reason: reason)
        _ = try await call(RunAPI.actionPath, request, at: route) { runs in
            try await runs.perform(request)
            return NoContent()
        }
    }

    private func find(_ id: RunIdentifier, includesValues: Bool) async throws -> (
        route: PartitionRoute?, detail: RunDetail
    )? {
        try Self.check([id.kind, id.key, id.partitionKey])
        let partitionKey: String? = id.partitionKey ?? (app.partitionKey == nil ? nil : KeyScope.key)
        let plain: String = "\(id.kind)/\(id.key)"
        // A run may be older than the declaration of the partition key.
        for stored in [partitionKey.map { KeyedSagaID.make(plain, key: $0) }, plain, id.key].compactMap(\.self) {
            // A key that is itself a stored ID must not lead to the run of another partition key.
            let storedKey: String? = KeyedSagaID.key(of: stored)
            guard storedKey == nil || storedKey == partitionKey else { continue }
            let lookup = RunLookup(id: stored, type: nil, includesValues: includesValues)
            for route in try routes(for: storedKey) {
                let found: [RunDetail] = try await call(RunAPI.detailPath, lookup, at: route) {
                    try await $0.detail(lookup).map { [$0] } ?? []
                }
                if let detail = found.first, detail.summary.kind == id.kind { return (route, detail) }
            }
        }
        return nil
    }

    /// Returns the partitions that can have the runs of a key, or of all keys. Nil stands for the component's one database.
    private func routes(for partitionKey: String?) throws -> [PartitionRoute?] {
        guard let client = app.environment.routing, app.partition != nil || app.environment.isFront else {
            return [nil]
        }
        if let partitionKey { return [.key(partitionKey)] }
        let (numbers, isComplete) = client.directory.partitions(of: app.instance.component)
        guard isComplete else {
            throw Problem.unavailable("A partition is unavailable.", policy: "partition", retryAfter: .seconds(1))
        }
        return numbers.map { .partition($0) }
    }

    /// Makes the call that the console would make, or runs `local` for a component without partitions.
    private func call<Output: Decodable>(
        _ path: String, _ input: some Encodable, at route: PartitionRoute?,
        local: (RunOperator) async throws -> Output
    ) async throws -> Output {
        guard let route, let client = app.environment.routing else {
            return try await Problem.mappingRejections { try await local(RunOperator(app.runEngines)) }
        }
        var request = ServiceRequest(
            "POST", path,
            headers: [("content-type", "application/json"), (RunAPI.tokenHeader, try await app.runToken.value())],
            body: try JSONCoding.encode(input), timeout: Self.timeout)
        request.effect = .idempotent
        let response: ServiceResponse = try await PartitionRoute.$current.withValue(route) { [request] in
            try await client.send(request, to: app.instance.component)
        }
        if let problem = response.problem { throw problem }
        return try NoContent() as? Output ?? response.decode(Output.self)
    }

    private static func check(_ texts: [String?]) throws {
        for case let text? in texts where text.utf8.count > maxTextBytes || text.utf8.contains(0) {
            throw Problem.badRequest("A kind, key, tenant or cursor is too long, or contains U+0000.")
        }
    }

    private static func position(_ cursor: String) throws -> RunPosition {
        let digits: Substring.UTF8View = Substring(cursor).utf8.prefix { $0 != UInt8(ascii: ":") }
        guard let time = Int64(String(decoding: digits, as: UTF8.self)) else {
            throw Problem.badRequest("The cursor is invalid.")
        }
        return RunPosition(
            startedAt: time, id: String(decoding: cursor.utf8.dropFirst(digits.count + 1), as: UTF8.self))
    }
}

extension ComponentContext {
    /// The jobs, workflows and sagas of this component, for an admin page of the application.
    public var runs: ComponentRuns { ComponentRuns(app: self) }
}
