import ApusSQL

/// The valid requests of one transaction, with the passes that keep their runs in this partition until it has ended.
struct AdmittedRequests: Sendable {
    private(set) var requests: [RunRequest] = []
    private var rejections: [SagaError] = []
    private var passes: [String: any RunPass] = [:]

    init(_ all: [RunRequest], maxPayloadBytes: Int, in queue: RunQueue) async throws {
        for request in all {
            do {
                try request.validate(maxPayloadBytes: maxPayloadBytes)
                requests.append(request)
            } catch {
                rejections.append(error)
            }
        }
        guard let admission = queue.admission else { return }
        let ids: [String] = requests.map(\.run.id)
        passes = try await queue.runner.database.read { try admission.passes(for: ids, in: $0) }
        rejections += ids.filter { passes[$0] == nil }.map {
            SagaError(.wrongPhase, "the run \($0) is moving to another partition, or is gone")
        }
        requests = requests.filter { passes[$0.run.id] != nil }
    }

    /// Calls `body` for each admitted request, within the caller's transaction.
    ///
    /// - Parameter body: returns nil for a duplicate. It must reject a request before its first write. Only a resolution
    ///   runs the application's code after that, so its error is thrown on, and rolls the transaction back.
    func commit<Value>(_ body: (RunRequest) throws -> Value?) throws
        -> (done: [(request: RunRequest, value: Value)], rejections: [SagaError])
    {
        var done: [(request: RunRequest, value: Value)] = []
        var rejections: [SagaError] = rejections
        for request in requests {
            do {
                if let value = try body(request) { done.append((request, value)) }
            } catch let error as SagaError where request.action.kind != .resolve {
                rejections.append(error)
            }
        }
        return (done, rejections)
    }

    func end() {
        for pass in passes.values { pass.end() }
    }
}

extension RunQueue {
    /// Returns whether to hide a run from operators, because it belongs to another partition or is moving to one. During
    /// a resharding, two databases can have the same run.
    func isCopy(_ id: String, in connection: any SQLConnection) throws -> Bool {
        guard let admission, admission.gate.isMoving else { return false }
        return try admission.passes(for: [id], in: connection).isEmpty
    }
}
