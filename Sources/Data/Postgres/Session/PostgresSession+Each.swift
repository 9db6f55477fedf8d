import ApusSQL

extension PostgresSession {
    /// A reply, and the number of queries that it answers.
    typealias Replies = [(reply: PostgresReply, count: Int)]

    /// Queues queries with the same text, as few statements over arrays where that has the same effect.
    func queue(each queries: ArraySlice<SQLQuery>) throws -> Replies {
        var (rest, replies): (_, Replies) = (queries, [])
        while let first = rest.first {
            let (types, fitting) = Self.commonTypes(rest)
            var count = fitting
            if fitting > 1, let (name, statement) = try arrayStatement(for: first, types: types) {
                count = statement.countTogether(rest.prefix(fitting))
                let reply =
                    count == 1
                    ? try queue(first)
                    : try queued(send(name, statement.arrays(of: rest.prefix(count))), sql: first.sql)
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
            for (place, value) in values.enumerated() {
                if case .null = value { continue }
                guard let type = types[place] else {
                    types[place] = PostgresType(of: value)
                    continue
                }
                if type != PostgresType(of: value) { return false }
            }
            return true
        }.count
        return (types.map { $0 ?? .unspecified }, count)
    }

    /// Returns nil if the query has no form for arrays. The first time, it takes three round trips.
    private func arrayStatement(for query: SQLQuery, types: [PostgresType]) throws -> (String, ArrayStatement)? {
        let key = PreparedStatements.Key(sql: query.sql, types: types)
        if let known = statements.arrays[key] { return known }
        // Not a prepared statement itself, since making room for one would drop the one that it asks about.
        let description = try queue(
            command: """
                SELECT format_type(type, -1) FROM pg_prepared_statements,
                unnest(CAST(parameter_types AS oid[])) WITH ORDINALITY AS parameters (type, place)
                WHERE name = '\(try name(of: query, as: key))' ORDER BY place
                """)
        try roundTrip()
        var prepared: (String, ArrayStatement)?
        let inferred: [String] = try description.rows.map { try $0.decode(at: 0) }
        if let statement = ArrayStatement(try PostgresDialect.text(of: query), types: types, inferred: inferred) {
            let outcome = try prepare(statement.text, of: query, attempts: [statement.elements.map(\.array)]) {
                $0.code == .invalidStatement || $0.code == .typeMismatch
            }
            prepared = (try? outcome.get()).map { ($0, statement) }
        }
        statements.arrays[key] = .some(prepared)
        return prepared
    }
}
