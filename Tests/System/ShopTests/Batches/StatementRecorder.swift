import ApusSQL

/// Keeps the statements of each call.
final class StatementRecorder: SQLConnection {
    let connection: any SQLConnection
    var calls: [[SQLQuery]] = []

    init(_ connection: any SQLConnection) { self.connection = connection }

    func query(_ query: SQLQuery) throws -> [SQLRow] { try self.query(each: [query])[0] }

    func execute(_ query: SQLQuery) throws -> Int {
        calls.append([query])
        return try connection.execute(query)
    }

    func query(each queries: [SQLQuery]) throws -> [[SQLRow]] {
        if !queries.isEmpty { calls.append(queries) }
        return try connection.query(each: queries)
    }

    func execute(each queries: [SQLQuery]) throws {
        if !queries.isEmpty { calls.append(queries) }
        try connection.execute(each: queries)
    }
}
