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
    var lastNumber = 0
}

extension PostgresSession {
    /// Queues a statement; the first time, it is prepared in a round trip of its own.
    @discardableResult
    func queue(_ query: SQLQuery) throws -> PostgresReply {
        let key = PreparedStatements.Key(sql: query.sql, types: query.bindings.map(PostgresType.init))
        let name = try statements.names[key] ?? prepare(query, as: key)
        return try queued(send(name, query.bindings), sql: query.sql)
    }

    @discardableResult
    func run(_ query: SQLQuery) throws -> PostgresReply {
        let reply = try queue(query)
        try roundTrip()
        return reply
    }

    func forgetStatements() throws {
        statements.names = [:]
        try queue(command: "DEALLOCATE ALL")
    }

    private func prepare(_ query: SQLQuery, as key: PreparedStatements.Key) throws -> String {
        guard key.types.count <= PreparedStatements.maxParameters else {
            throw fail(SQLError(.tooBig, "a statement has more than \(PreparedStatements.maxParameters) values"))
        }
        let text = try PostgresDialect.text(of: query)
        if statements.names.count >= PreparedStatements.maxCount { try forgetStatements() }
        statements.lastNumber += 1
        let name = "s\(statements.lastNumber)"
        if isInTransaction { try queue(command: "SAVEPOINT apus") }
        var refusal: SQLError?
        for types in PostgresType.attempts(key.types) {
            let reply = try queued(
                pq.sendPrepare(handle, name, text, Int32(types.count), types.map(\.rawValue)), sql: query.sql)
            do {
                try roundTrip()
                refusal = nil
                break
            } catch  where !isBroken && (reply.error?.cause as? PostgresError)?.isAboutTypes == true {
                (refusal, failure) = (refusal ?? reply.error, nil)
                if isInTransaction { try queue(command: "ROLLBACK TO apus") }
            }
        }
        if let refusal { throw fail(refusal) }
        if isInTransaction { try queue(command: "RELEASE apus") }
        statements.names[key] = name
        return name
    }

    /// Blobs go as they are, the rest as text, which fits whatever type the server has inferred.
    private func send(_ name: String, _ values: [SQLValue]) -> Int32 {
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
