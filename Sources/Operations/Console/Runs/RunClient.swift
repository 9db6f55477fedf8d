import ApusCoordination
import ApusKV
import ApusObservability
import ApusPlacement
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusTransactions

/// Reads and operates the runs of all components, through their private ports.
struct RunClient: Sendable {
    /// The database of a component or of one of its partitions. All instances of it give the same responses.
    struct Source: Comparable, Sendable {
        let service: String
        let partition: Int?

        var name: String { service + (partition.map { ", partition \($0)" } ?? "") }

        /// Orders services by their bytes, as the control plane lists them.
        static func < (left: Source, right: Source) -> Bool {
            left.service == right.service
                ? left.partition ?? 0 < right.partition ?? 0
                : left.service.utf8.lexicographicallyPrecedes(right.service.utf8)
        }

        /// The call is not sampled, because a self-refreshing page would flood the application's traces.
        func send(_ request: ServiceRequest, with client: ServiceClient) async throws -> ServiceResponse {
            let response: ServiceResponse = try await TraceContext.$current.withValue(.single()) {
                try await PartitionRoute.$current.withValue(partition.map { .partition($0) }) {
                    try await client.send(request, to: service)
                }
            }
            if let problem = response.problem { throw problem }
            return response
        }
    }

    struct Findings: Sendable {
        var listing: RunListing
        /// The components that have runs, sorted.
        var services: [String] = []
        /// One sentence for each source whose runs are missing.
        var gaps: [String] = []
    }

    /// The databases that can be reached.
    struct Reach: Sendable {
        /// Sorted by service and partition.
        var sources: [(source: Source, token: String)] = []
        /// The components that have runs, sorted.
        var services: [String] = []
        /// One sentence for each source whose runs are missing.
        var gaps: [String] = []
    }

    /// Two consecutive calls must fit into a page's timeout.
    private static let timeout: Duration = .seconds(3)

    let store: any CoordinationStore
    let directory: ServiceDirectory
    let client: ServiceClient

    /// Returns all sources, or those of one component.
    func reach(_ service: String?) async throws -> Reach {
        var reach = Reach()
        let tokens: [(service: String, token: String)]
        do {
            tokens = try await Deadline.within(Self.timeout) {
                try await directory.waitUntilReady()
                return try await store.list(prefix: Bytes(RunAPI.componentPrefix)).kvs.map {
                    (String($0.key.text.trimmingPrefix(RunAPI.componentPrefix)), $0.value.text)
                }
            }
        } catch {
            try Task.checkCancellation()
            reach.gaps = ["The control plane is unavailable, so no runs can be listed."]
            return reach
        }
        reach.services = tokens.map(\.service)
        for (name, token) in tokens where service == nil || service == name {
            let found: [Source] = sources(of: name, gaps: &reach.gaps)
            reach.sources += found.map { ($0, token) }
        }
        return reach
    }

    /// Queries all sources concurrently, or those of one component.
    func list(_ query: RunQuery, of service: String?) async throws -> Findings {
        let reach: Reach = try await reach(service)
        var result = Findings(listing: RunListing(merging: [], for: query), services: reach.services, gaps: reach.gaps)
        var pages: [(name: String, listing: RunListing)] = []
        await withTaskGroup(of: (Source, Result<RunListing, any Error>).self) { group in
            for (source, token) in reach.sources {
                group.addTask {
                    do {
                        let response = try await post(query, to: RunAPI.listPath, of: source, token: token)
                        return (source, .success(try response.decode(RunListing.self)))
                    } catch {
                        return (source, .failure(error))
                    }
                }
            }
            for await (source, outcome) in group {
                switch outcome {
                case .success(let listing): pages.append((source.name, listing.from(source)))
                case .failure(let error): result.gaps.append(Self.gap(source.name, Self.reason(for: error)))
                }
            }
        }
        result.listing = RunListing(merging: pages.sorted { $0.name < $1.name }.map(\.listing), for: query)
        result.gaps.sort()
        return result
    }

    func detail(at location: RunLocation, includesValues: Bool) async throws -> RunDetail? {
        let token: String = try await token(of: location.source)
        do {
            let lookup = RunLookup(id: location.run.id, type: location.run.type, includesValues: includesValues)
            return try await post(lookup, to: RunAPI.detailPath, of: location.source, token: token)
                .decode([RunDetail].self).first
        } catch {
            throw Problem.badGateway("The run cannot be read from \(location.source.name): \(Self.reason(for: error))")
        }
    }

    /// - Throws: `Problem`: 404, 409 or 422 if the action was rejected, and 502 if its outcome is unknown.
    func perform(_ request: RunRequest, at source: Source) async throws {
        _ = try await change(request, at: RunAPI.actionPath, of: source, token: token(of: source))
    }

    /// - Throws: as for a single request.
    func perform(_ batch: RunBatch, at source: Source, token: String) async throws -> RunBatch.Outcome {
        try await change(batch, at: RunAPI.batchPath, of: source, token: token).decode(RunBatch.Outcome.self)
    }

    /// Pauses or unpauses a kind in all sources, or in those of one component.
    ///
    /// - Throws: `Problem` 404 if none has the kind, and 502 unless all have confirmed it.
    func perform(_ request: RunPauseRequest, in service: String?) async throws {
        let reach: Reach = try await reach(service)
        var isKnown: Bool = false
        for (source, token) in reach.sources
        where try await change(request, at: RunAPI.pausePath, of: source, token: token).decode(Bool.self) {
            isKnown = true
        }
        guard reach.gaps.isEmpty else {
            throw Problem.badGateway(
                "It applies only where it could be delivered. \(reach.gaps.joined(separator: " ")) Submit this form again."
            )
        }
        guard isKnown else { throw Problem.notFound("There is no job or workflow \(request.kind).") }
    }

    private func change(_ body: some Encodable, at path: String, of source: Source, token: String) async throws
        -> ServiceResponse
    {
        do {
            return try await post(body, to: path, of: source, token: token)
        } catch let problem as Problem where [404, 409, 422].contains(problem.status) {
            throw problem
        } catch {
            throw Problem.badGateway(
                "\(source.name) has not confirmed the action: \(Self.reason(for: error)) "
                    + "It may have taken effect, and it is safe to submit this form again.")
        }
    }

    private func token(of source: Source) async throws -> String {
        guard let entry = try await store.get(Bytes(RunAPI.componentPrefix + source.service)) else {
            throw Problem.notFound("No component \(source.service) has runs.")
        }
        return entry.value.text
    }

    private func sources(of service: String, gaps: inout [String]) -> [Source] {
        guard directory.allInstances(of: service).contains(where: \.isAvailable) else {
            gaps.append(Self.gap(service, "It has no available instance."))
            return []
        }
        guard let partitioned = PartitionedService(service, in: directory) else {
            return [Source(service: service, partition: nil)]
        }
        let unserved: Int = partitioned.unservedSlots.ranges.joined().count
        if unserved > 0 {
            gaps.append(Self.gap(service, "No partition serves \(unserved) of its \(PartitionRoute.slotCount) slots."))
        }
        return Set(partitioned.members.filter(\.isServing).map(\.label.number)).sorted().map {
            Source(service: service, partition: $0)
        }
    }

    private func post(_ body: some Encodable, to path: String, of source: Source, token: String) async throws
        -> ServiceResponse
    {
        var request = ServiceRequest(
            "POST", path, headers: [("content-type", "application/json"), (RunAPI.tokenHeader, token)],
            body: try JSONCoding.encode(body), timeout: Self.timeout)
        request.effect = .idempotent
        return try await source.send(request, with: client)
    }

    private static func gap(_ source: String, _ reason: String) -> String { "Runs of \(source) are missing. \(reason)" }

    private static func reason(for error: any Error) -> String {
        (error as? Problem).map { $0.detail ?? "\($0.title)." } ?? "The call was interrupted."
    }
}

extension RunListing {
    fileprivate func from(_ source: RunClient.Source) -> RunListing {
        func placed(_ run: RunSummary) -> RunSummary {
            var run: RunSummary = run
            run.service = source.service
            run.partition = source.partition
            return run
        }
        var listing: RunListing = self
        listing.runs = runs.map(placed)
        listing.exactMatches = exactMatches.map(placed)
        return listing
    }
}
