import ApusSQL

/// The oldest rows of one topic that fit into one `publish`, from the outbox or from the messages that are set aside.
struct OutboxBatch: Sendable {
    /// A stored row, with one message or with those of an `OutboxRow`.
    struct Row: Sendable {
        let lane: [UInt8]
        let position: Int
        let id: [UInt8]
        let bytes: Int
        let message: [UInt8]

        var messageCount: Int {
            lane.starts(with: OutboxRow.lanePrefix) ? (try? OutboxRow.count(inLane: lane)) ?? 1 : 1
        }
    }

    /// The messages that the destination has rejected, and would reject again.
    struct Rejection: Sendable {
        var rows: [Row] = []
        /// The latest reason.
        var error: (any Error)?
    }

    /// The limit is high, because each step of the relay queues behind the process's requests, yet must outpace them.
    static let maxRows: Int = 2_000

    let topic: String
    let rows: [Row]
    /// The value of the ordering column in the last row.
    let last: Int
    let isFull: Bool

    var ids: [[UInt8]] { rows.map(\.id) }

    /// - Parameters:
    ///   - source: the clauses `FROM` and `WHERE`.
    ///   - column: the integer column that orders the rows.
    init(of topic: String, _ source: SQLQuery, by column: String, limit: Int, in connection: any SQLConnection) throws {
        let oldest: SQLQuery = "\(source) ORDER BY \(raw: column), lane LIMIT"
        var room: Int = MessageLimits.maxBatchBytes
        let fitting: Int = try connection.query("SELECT bytes \(oldest) \(limit)").prefix { row in
            room -= try row.decode(at: 0, as: Int.self)
            return room >= 0
        }.count
        let found: [SQLRow] = try connection.query(
            "SELECT lane, position, id, bytes, message, \(raw: column) AS sequence \(oldest) \(max(1, fitting))")
        self.topic = topic
        rows = try found.map {
            try Row(
                lane: $0.decode(at: 0), position: $0.decode(at: 1), id: $0.decode(at: 2), bytes: $0.decode(at: 3),
                message: $0.decode(at: 4))
        }
        last = try found.last?.decode(at: 5, as: Int.self) ?? 0
        isFull = room < 0 || fitting == limit
    }

    /// Returns the outbox's batch of the first topic after `previous`, or nil if there is none.
    static func next(after previous: String, in connection: any SQLConnection) throws -> OutboxBatch? {
        // While PostgreSQL has an old snapshot, deleted rows stay in the index. Only this statement scans them.
        let oldest: SQLQuery = "FROM apus_outbox WHERE topic > \(previous) ORDER BY topic, position LIMIT 1"
        return try connection.queryOne("SELECT topic, position \(oldest)").map { row in
            let (topic, first): (String, Int) = try (row.decode(at: 0), row.decode(at: 1))
            let source: SQLQuery = "FROM apus_outbox WHERE topic = \(topic) AND position >= \(first)"
            return try OutboxBatch(of: topic, source, by: "position", limit: maxRows, in: connection)
        }
    }

    func messages() throws -> [Message] {
        var messages: [Message] = []
        for row in rows { try OutboxRow.unpack(row.message, into: &messages) }
        return messages
    }

    /// Publishes the messages in order, except those that cannot be decoded, or are invalid or too large for the destination.
    ///
    /// - Throws: any other error of `publish`. Some of the messages may have been published.
    func publishAcceptable(_ publish: OutboxRelay.Publish) async throws -> Rejection {
        var rejection = Rejection()
        var messages: [Message] = []
        var positions: [Int] = []
        for row in rows {
            var unpacked: [Message] = []
            do {
                try OutboxRow.unpack(row.message, into: &unpacked)
                messages += unpacked
                positions += repeatElement(row.position, count: unpacked.count)
            } catch {
                rejection.rows.append(row)
                rejection.error = error
            }
        }
        // The error does not name the message, so a rejected range is bisected. `ranges` is the stack of pending ones.
        var ranges: [Range<Int>] = messages.isEmpty ? [] : [messages.indices]
        while let range = ranges.popLast() {
            do {
                try await publish(range == messages.indices ? messages : Array(messages[range]), topic)
            } catch let error as MessagingError where error.code == .invalid || error.code == .tooLarge {
                let middle: Int = range.lowerBound + range.count / 2
                if range.count > 1 {
                    ranges += [middle..<range.upperBound, range.lowerBound..<middle]
                    continue
                }
                let message: Message = messages[middle]
                rejection.rows.append(
                    Row(
                        lane: Array((message.key ?? message.id).utf8), position: positions[middle],
                        id: Array(message.id.utf8), bytes: message.byteCount, message: message.packed))
                rejection.error = error
            }
        }
        return rejection
    }
}
