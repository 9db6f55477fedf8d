import ApusPrimitives

/// The levels that an engine can give.
public struct ConsistencyOffer: Hashable, Sendable {
    /// The maximum length of a key, in UTF-8 bytes.
    package static let maxKeyBytes = 1024

    /// The engine's name in messages, such as "the control plane".
    public var engine: String
    public var reads: Set<Consistency.Level>
    public var writes: Set<Consistency.Level>

    public init(
        _ engine: String, reads: Set<Consistency.Level> = Set(Consistency.Level.allCases),
        writes: Set<Consistency.Level> = Set(Consistency.Level.allCases)
    ) {
        (self.engine, self.reads, self.writes) = (engine, reads, writes)
    }

    /// Wraps a call of the engine: validates the request, degrades it if allowed, and merges the session token.
    func serve<Value>(
        _ key: String, writing: Bool, _ asked: Consistency, otherwise shortfall: Consistency.Shortfall,
        _ attempt: (Consistency) async throws -> Answer<Value>
    ) async throws -> Answer<Value> {
        try check(key, writing: writing, asked)
        var answer: Answer<Value>
        do {
            answer = try await attempt(asked)
        } catch let error as ConsistencyError {
            guard shortfall == .degrade, asked != .eventual, [.unavailable, .tooStale].contains(error.code),
                !error.mayHaveHappened, (writing ? writes : reads).contains(.eventual)
            else { throw error }
            answer = try await attempt(.eventual)
            answer.receipt.degradation = error.message
        }
        answer.receipt.token = answer.receipt.token.merging(asked.session)
        return answer
    }

    private func check(_ key: String, writing: Bool, _ asked: Consistency) throws(ConsistencyError) {
        let (levels, calls) = writing ? (writes, "writes") : (reads, "reads")
        guard levels.contains(asked.level) else {
            let others = Consistency.Level.allCases.filter(levels.contains).map(\.rawValue).joined(separator: ", ")
            throw ConsistencyError(.unsupported, "\(engine) has no \(asked.level.rawValue) \(calls); it has: \(others)")
        }
        guard (1...Self.maxKeyBytes).contains(key.utf8.count), !key.utf8.contains(0) else {
            throw ConsistencyError(.invalidRequest, "a key has 1 to \(Self.maxKeyBytes) bytes, and no U+0000")
        }
        if case .boundedStaleness(let bound) = asked, bound < .zero {
            throw ConsistencyError(
                .invalidRequest, "the bound on staleness is negative: \(DurationText.rounded(bound))")
        }
    }
}
