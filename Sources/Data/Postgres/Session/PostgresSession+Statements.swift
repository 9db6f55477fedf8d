import ApusSQL

struct PreparedStatements {
    enum Statement {
        case named(String)
        /// Behind a pooler, the server keeps nothing: each execution sends the text and the OIDs that it has accepted.
        case unnamed(text: String, types: [UInt32])
    }

    struct Key: Hashable {
        let sql: String
        let types: [PostgresType]

        /// Texts can be equal as strings and differ for the server.
        static func == (left: Key, right: Key) -> Bool {
            left.types == right.types && left.sql == right.sql && left.sql.utf8.count == right.sql.utf8.count
        }
    }

    /// A statement, the state that its text sets, and the names of the functions that it calls.
    typealias Entry = (statement: Statement, state: SessionState?, calls: Set<String>)

    static let maxCount = 256
    /// The protocol has a 16-bit parameter count.
    static let maxParameters = 65_535

    var known: [Key: Entry] = [:]
    /// The array forms of known statements; nil for one that has none.
    var arrays: [Key: (Statement, ArrayStatement)?] = [:]
}

extension PostgresSession {
    /// Queues a statement; the first time, it is prepared in a round trip of its own.
    ///
    /// - Parameter isOwn: whether the engine itself takes care of the state that it sets.
    @discardableResult
    func queue(_ query: SQLQuery, isOwn: Bool = false) throws -> PostgresReply {
        let query: SQLQuery = query.paddingLists()
        let key = PreparedStatements.Key(sql: query.sql, types: query.bindings.map(PostgresType.init))
        let reply: PostgresReply = try queued(
            send(statement(for: query, as: key, isOwn: isOwn), query.bindings), sql: key.sql, bound: query.resultBound)
        reply.mayBindNull = query.bindsNull
        return reply
    }

    @discardableResult
    func run(_ query: SQLQuery) throws -> PostgresReply {
        let reply = try queue(query)
        try roundTrip()
        return reply
    }

    func forgetStatements() throws {
        statements = PreparedStatements()
        parked.removeAll { $0.functions == nil }
        for index in parked.indices { parked[index].statements = PreparedStatements() }
        if !isPooled { try queue(command: "DEALLOCATE ALL") }
    }

    /// Prepares the statement if this session has not yet, and announces the state that it may set.
    func statement(for query: SQLQuery, as key: PreparedStatements.Key, isOwn: Bool = false) throws
        -> PreparedStatements.Statement
    {
        let known: PreparedStatements.Entry = try statements.known[key] ?? learn(query, as: key, isOwn: isOwn)
        if !isOwn, known.state != nil, limitedAfter != nil, key.sql.lowercased().contains("_timeout") {
            throw fail(SQLError(.tooSlow, "the statement would lift the limits of the turn"))
        }
        if !isOwn { try announce(known.state, calls: known.calls) }
        return known.statement
    }

    func announce(_ visible: SessionState?, calls: Set<String>) throws {
        guard let state = functions.mayBeAmong(calls) ? SessionState.unknown : visible else { return }
        if rejectsState { throw fail(SQLError(.needsOwnTransaction, "the statement changes the session")) }
        if state != .local { mayHaveState = true }
    }

    private func learn(_ query: SQLQuery, as key: PreparedStatements.Key, isOwn: Bool) throws
        -> PreparedStatements.Entry
    {
        guard key.types.count <= PreparedStatements.maxParameters else {
            throw fail(SQLError(.tooBig, "a statement has more than \(PreparedStatements.maxParameters) values"))
        }
        let text = try PostgresDialect.text(of: query)
        let words: [String] = SessionState.words(of: text)
        let state: SessionState? = SessionState(leftBy: words)
        if isPooled, let rejection = state?.rejection(of: query) { throw fail(rejection) }
        if statements.known.count >= PreparedStatements.maxCount { try forgetStatements() }
        // `SET TRANSACTION` and `LOCK` must be able to precede the snapshot, and a migration has many schema changes.
        let mayCall: Bool = !isOwn && !["SET", "LOCK", "CREATE", "ALTER", "DROP"].contains(words.first ?? "")
        let stamp: PostgresReply? =
            mayCall && server.showsFunctions ? try queue(command: StatefulFunctions.stampQuery) : nil
        var search = ParameterTypeSearch(text, of: query, bound: key.types)
        let narrow: String = try PostgresDialect.text(of: query, widensCasts: false)
        var outcome: Result<PreparedStatements.Statement, SQLError> = try prepare(
            text, of: query, nextTypes: { search.next(after: $0) },
            goesOnAfter: { narrow == text ? $0.isAboutTypes : $0.sqlState.hasPrefix("42") })
        if case .failure = outcome, narrow != text {
            search = ParameterTypeSearch(narrow, of: query, bound: key.types)
            outcome = try prepare(narrow, of: query, nextTypes: { search.next(after: $0) }, goesOnAfter: \.isAboutTypes)
        }
        switch outcome {
        case .failure(let rejection): throw fail(rejection)
        case .success(let statement):
            if let stamp { try functions.update(to: stamp.rows[0].decode(at: 0), on: self) }
            let calls = Set<String>(zip(words, words.dropFirst()).filter { $1 == "(" }.map(\.0))
            statements.known[key] = (statement, state, calls)
            return (statement, state, calls)
        }
    }

    /// - Parameters:
    ///   - nextTypes: returns the OIDs of the parameters' types to try, given the error of the previous attempt.
    ///   - goesOnAfter: picks the errors that only end an attempt, and leave the transaction intact.
    /// - Returns: the statement, or the error of the first attempt.
    func prepare(
        _ text: String, of query: SQLQuery, nextTypes: (SQLError?) -> [UInt32]?, goesOnAfter: (PostgresError) -> Bool
    ) throws -> Result<PreparedStatements.Statement, SQLError> {
        lastStatementNumber += 1
        let name: String = isPooled ? "" : "s\(lastStatementNumber)"
        var accepted: [UInt32] = []
        if isInTransaction { try queue(command: "SAVEPOINT apus") }
        var rejection: SQLError?
        var latest: SQLError?
        while let types = nextTypes(latest) {
            let reply = try queued(pq.sendPrepare(handle, name, text, Int32(types.count), types), sql: query.sql)
            do {
                try roundTrip()
                rejection = nil
                accepted = types
                break
            } catch  where !isBroken && (reply.error?.cause as? PostgresError).map(goesOnAfter) == true {
                latest = reply.error
                (rejection, failure) = (rejection ?? latest, nil)
                if isInTransaction { try queue(command: "ROLLBACK TO apus") }
            }
        }
        if isInTransaction { try queue(command: "RELEASE apus") }
        return rejection.map(Result.failure)
            ?? .success(isPooled ? .unnamed(text: text, types: accepted) : .named(name))
    }

    /// Sends blobs in binary, and other values as text, which fits any type that the server has inferred.
    func send(_ statement: PreparedStatements.Statement, _ values: [SQLValue]) -> Int32 {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(256)
        let ranges: [Range<Int>?] = values.map { value in
            let start = bytes.count
            switch value {
            case .null: return nil
            case .integer(let number): bytes += String(number).utf8
            case .real(let number): bytes += String(number).utf8
            case .text(let text): bytes += text.utf8
            case .blob(let blob): bytes += blob
            }
            defer { bytes.append(0) }
            return start..<bytes.count
        }
        let count: Int32 = Int32(values.count)
        let lengths: [Int32] = ranges.map { Int32(clamping: $0?.count ?? 0) }
        let formats: [Int32] = values.map { PostgresType(of: $0) == .bytea ? 1 : 0 }
        return bytes.withUnsafeBytes { bytes in
            let starts: [UnsafeRawPointer?] = ranges.map {
                $0.flatMap { bytes.baseAddress?.advanced(by: $0.lowerBound) }
            }
            switch statement {
            case .named(let name): return pq.sendQueryPrepared(handle, name, count, starts, lengths, formats, 0)
            case .unnamed(let text, let types):
                return pq.sendQueryParams(handle, text, count, types, starts, lengths, formats, 0)
            }
        }
    }
}
