import ApusSQL

/// The statements that a session has prepared.
struct PreparedStatements {
    struct Key: Hashable {
        let sql: String
        let types: [PostgresType]

        /// Texts can be equal as strings and differ for the server.
        static func == (left: Key, right: Key) -> Bool {
            left.types == right.types && left.sql == right.sql && left.sql.utf8.count == right.sql.utf8.count
        }
    }

    static let maxCount = 256
    /// The protocol counts them in 16 bits.
    static let maxParameters = 65_535

    var names: [Key: String] = [:]
    /// The forms of some of those for arrays, with their names; nil for one that has none.
    var arrays: [Key: (String, ArrayStatement)?] = [:]
    var lastNumber = 0
}

extension PostgresSession {
    /// Queues a statement; the first time, it is prepared in a round trip of its own.
    @discardableResult
    func queue(_ query: SQLQuery) throws -> PostgresReply {
        let key = PreparedStatements.Key(sql: query.sql, types: query.bindings.map(PostgresType.init))
        return try queued(send(name(of: query, as: key), query.bindings), sql: key.sql)
    }

    @discardableResult
    func run(_ query: SQLQuery) throws -> PostgresReply {
        let reply = try queue(query)
        try roundTrip()
        return reply
    }

    func forgetStatements() throws {
        (statements.names, statements.arrays) = ([:], [:])
        try queue(command: "DEALLOCATE ALL")
    }

    /// Prepares the statement if this session has not yet.
    func name(of query: SQLQuery, as key: PreparedStatements.Key) throws -> String {
        if let name = statements.names[key] { return name }
        guard key.types.count <= PreparedStatements.maxParameters else {
            throw fail(SQLError(.tooBig, "a statement has more than \(PreparedStatements.maxParameters) values"))
        }
        let text = try PostgresDialect.text(of: query)
        if statements.names.count >= PreparedStatements.maxCount { try forgetStatements() }
        let attempts = PostgresType.attempts(key.types).map { $0.map(\.rawValue) }
        switch try prepare(text, of: query, attempts: attempts, goesOnAfter: \.isAboutTypes) {
        case .failure(let rejection): throw fail(rejection)
        case .success(let name):
            statements.names[key] = name
            return name
        }
    }

    /// - Parameters:
    ///   - attempts: the OIDs of the parameters' types, which are tried in order.
    ///   - goesOnAfter: picks the errors that only end an attempt, and leave the transaction intact.
    /// - Returns: the name of the statement, or the error of the first attempt.
    func prepare(
        _ text: String, of query: SQLQuery, attempts: [[UInt32]], goesOnAfter: (PostgresError) -> Bool
    ) throws -> Result<String, SQLError> {
        statements.lastNumber += 1
        let name = "s\(statements.lastNumber)"
        if isInTransaction { try queue(command: "SAVEPOINT apus") }
        var rejection: SQLError?
        for types in attempts {
            let reply = try queued(pq.sendPrepare(handle, name, text, Int32(types.count), types), sql: query.sql)
            do {
                try roundTrip()
                rejection = nil
                break
            } catch  where !isBroken && (reply.error?.cause as? PostgresError).map(goesOnAfter) == true {
                (rejection, failure) = (rejection ?? reply.error, nil)
                if isInTransaction { try queue(command: "ROLLBACK TO apus") }
            }
        }
        if isInTransaction { try queue(command: "RELEASE apus") }
        return rejection.map(Result.failure) ?? .success(name)
    }

    /// Blobs go as they are, the rest as text, which fits whatever type the server has inferred.
    func send(_ name: String, _ values: [SQLValue]) -> Int32 {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(256)
        let places: [Range<Int>?] = values.map { value in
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
        return bytes.withUnsafeBytes { bytes in
            pq.sendQueryPrepared(
                handle, name, Int32(values.count),
                places.map { $0.flatMap { bytes.baseAddress?.advanced(by: $0.lowerBound) } },
                places.map { Int32(clamping: $0?.count ?? 0) }, values.map { PostgresType(of: $0) == .bytea ? 1 : 0 }, 0
            )
        }
    }
}
