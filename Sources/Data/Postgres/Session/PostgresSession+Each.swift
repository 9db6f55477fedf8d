import ApusSQL

extension PostgresSession {
    /// Each reply with the number of queries that it covers.
    typealias Replies = [(reply: PostgresReply, count: Int)]

    /// Queues any queries, each series with the same text together.
    func queue(mixed queries: [SQLQuery]) throws -> Replies {
        var rest: ArraySlice<SQLQuery> = queries[...]
        var replies: Replies = []
        while let first = rest.first {
            let same: ArraySlice<SQLQuery> = rest.prefix { $0.hasText(of: first) }
            replies += try queue(each: same)
            rest.removeFirst(same.count)
        }
        return replies
    }

    /// Queues queries with the same text, as few statements over arrays where that has the same effect.
    func queue(each queries: ArraySlice<SQLQuery>) throws -> Replies {
        var (rest, replies): (_, Replies) = (queries, [])
        while let first = rest.first {
            let (types, fitting) = Self.commonTypes(rest)
            var count = fitting
            if fitting > 1, let (prepared, statement) = try arrayStatement(for: first, types: types) {
                count = statement.countTogether(rest.prefix(fitting))
                let reply =
                    count == 1
                    ? try queue(first)
                    : try queued(
                        send(prepared, statement.arrays(of: rest.prefix(count))), sql: first.sql,
                        bound: first.resultBound)
                replies.append((reply, count))
            } else {
                for query in rest.prefix(count) { replies.append((try queue(query), 1)) }
            }
            rest.removeFirst(count)
        }
        return replies
    }

    /// Returns the types of the values of as many queries at the front as agree on them. NULL fits every type.
    private static func commonTypes(_ queries: ArraySlice<SQLQuery>) -> (types: [PostgresType], count: Int) {
        var types = [PostgresType?](repeating: nil, count: queries.first?.bindings.count ?? 0)
        let count = queries.prefix { query in
            let values = query.bindings
            guard values.count == types.count else { return false }
            for (index, value) in values.enumerated() {
                if case .null = value { continue }
                guard let type = types[index] else {
                    types[index] = PostgresType(of: value)
                    continue
                }
                if type != PostgresType(of: value) { return false }
            }
            return true
        }.count
        return (types.map { $0 ?? .unspecified }, count)
    }

    /// Returns nil if the query has no form for arrays. The first time, it takes three round trips, or four through a pooler.
    private func arrayStatement(for query: SQLQuery, types: [PostgresType]) throws
        -> (PreparedStatements.Statement, ArrayStatement)?
    {
        let key = PreparedStatements.Key(sql: query.sql, types: types)
        let single: PreparedStatements.Statement = try self.statement(for: query, as: key)
        if let known = statements.arrays[key] { return known }
        let inferred: [String] = try parameterTypes(of: single)
        var prepared: (PreparedStatements.Statement, ArrayStatement)?
        if let statement = ArrayStatement(try PostgresDialect.text(of: query), types: types, inferred: inferred) {
            let outcome = try prepare(
                statement.text, of: query, nextTypes: { $0 == nil ? statement.elements.map(\.array) : nil },
                goesOnAfter: { $0.code == .invalidStatement || $0.code == .typeMismatch })
            prepared = (try? outcome.get()).map { ($0, statement) }
        }
        statements.arrays[key] = .some(prepared)
        return prepared
    }

    private func parameterTypes(of statement: PreparedStatements.Statement) throws -> [String] {
        let oids: String
        switch statement {
        case .named(let name):
            oids = "(SELECT parameter_types FROM pg_prepared_statements WHERE name = '\(name)')"
        case .unnamed(let text, let types):
            _ = try queued(pq.sendPrepare(handle, "", text, Int32(types.count), types), sql: text)
            let description: PostgresReply = try queued(pq.sendDescribePrepared(handle, ""), sql: text)
            try roundTrip()
            oids = "ARRAY\(description.parameterTypes)"
        }
        // This is not prepared, because making room in the cache would drop the statement that it asks about.
        return try run(
            command: """
                SELECT format_type(type, -1)
                FROM unnest(CAST(\(oids) AS oid[])) WITH ORDINALITY AS parameters (type, place) ORDER BY place
                """
        ).map { try $0.decode(at: 0) }
    }
}

extension PostgresSession.Replies {
    var rowsOfEach: [[SQLRow]] { flatMap { $1 == 1 ? [$0.rows] : $0.rows(ofItems: $1) } }
}
