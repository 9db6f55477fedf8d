import ApusRaft

/// The replicated table that deduplicates proposals.
///
/// After each start, a node opens a session and gives its proposals consecutive sequence numbers. The table records the
/// numbers applied in each session. A full table evicts the least recently used session (Ongaro's dissertation, 6.3).
/// As in RIFL (Lee et al., SOSP 2015), each proposal also carries the lowest sequence number that its proposer still
/// waits for, so that the table can forget all lower numbers.
struct Sessions: Hashable, Sendable {
    /// The maximum number of sessions. All nodes and versions must use the same limit, so that they evict identically.
    static let limit = 1_024

    struct Session: Hashable, Sendable {
        /// Every proposal with a sequence number up to this one has been applied, or never will be.
        var through: UInt64 = 0
        /// The sorted sequence numbers above `through` that have already been applied.
        var beyond: [UInt64] = []
        var lastUsed: LogIndex
    }

    enum Verdict: Hashable {
        case fresh
        case duplicate
        /// The session was never opened, or was evicted. The command is skipped, since it could be a duplicate.
        case unknownSession
    }

    private(set) var table: [UInt64: Session] = [:]
    /// The highest log index at which any evicted session was used. `open` needs it to avoid reopening such a session.
    private(set) var forgottenThrough = LogIndex.zero

    /// Opens the session `id` for a node. `applied` is how far that node had applied the log when it asked.
    mutating func open(_ id: UInt64, knowing applied: LogIndex, at index: LogIndex) {
        // If `applied` is below `forgottenThrough`, this request may be a delayed duplicate for a session that has
        // since been evicted. Evicted IDs are not kept, so ignore all such requests. Reopening an evicted session could
        // apply its commands twice.
        guard table[id] == nil, applied >= forgottenThrough else { return }
        if table.count >= Self.limit, let oldest = table.min(by: { Self.before($0, $1) }) {
            table[oldest.key] = nil
            forgottenThrough = max(forgottenThrough, oldest.value.lastUsed)
        }
        table[id] = Session(lastUsed: index)
    }

    var count: Int { table.count }

    func contains(_ id: UInt64) -> Bool { table[id] != nil }

    /// Returns whether the proposal number `sequence` of the session `id` is settled: it was applied, or it was
    /// abandoned and will never be applied.
    func has(_ id: UInt64, applied sequence: UInt64) -> Bool {
        guard let session = table[id] else { return false }
        return sequence <= session.through || session.beyond.contains(sequence)
    }

    /// Decides whether to apply a command. If it is not a duplicate, records its sequence number as applied.
    mutating func admit(_ header: Envelope.Header, at index: LogIndex) -> Verdict {
        guard let position = table.index(forKey: header.session) else { return .unknownSession }
        return table.values[position].admit(header, at: index)
    }

    private static func before(
        _ left: (key: UInt64, value: Session), _ right: (key: UInt64, value: Session)
    ) -> Bool {
        (left.value.lastUsed, left.key) < (right.value.lastUsed, right.key)
    }
}

extension Sessions.Session {
    fileprivate mutating func admit(_ header: Envelope.Header, at index: LogIndex) -> Sessions.Verdict {
        lastUsed = index
        if header.firstWaiting > through + 1 { abandon(below: header.firstWaiting) }
        let sequence = header.sequence
        guard sequence > through else { return .duplicate }
        if sequence == through + 1 {
            through = sequence
            if !beyond.isEmpty { close() }
            return .fresh
        }
        let position = beyond.firstIndex { $0 >= sequence } ?? beyond.endIndex
        if position < beyond.endIndex, beyond[position] == sequence { return .duplicate }
        beyond.insert(sequence, at: position)
        return .fresh
    }

    private mutating func abandon(below first: UInt64) {
        through = first - 1
        close()
    }

    private mutating func close() {
        var taken = 0
        while taken < beyond.count, beyond[taken] <= through + 1 {
            through = max(through, beyond[taken])
            taken += 1
        }
        beyond.removeFirst(taken)
    }
}

extension Sessions {
    func write(to output: inout SnapshotOutput) throws {
        try output.write(forgottenThrough.rawValue)
        try output.write(UInt64(table.count))
        for (id, session) in table.sorted(by: { $0.key < $1.key }) {
            try output.write(id)
            try output.write(session.through)
            try output.write(session.lastUsed.rawValue)
            try output.write(UInt64(session.beyond.count))
            for sequence in session.beyond { try output.write(sequence) }
        }
    }

    init(from input: inout SnapshotInput) throws {
        forgottenThrough = LogIndex(try input.readNumber())
        for _ in 0..<(try input.readNumber()) {
            let id = try input.readNumber()
            var session = Session(through: try input.readNumber(), lastUsed: LogIndex(try input.readNumber()))
            for _ in 0..<(try input.readNumber()) { session.beyond.append(try input.readNumber()) }
            table[id] = session
        }
    }
}
