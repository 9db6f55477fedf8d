/// A transaction of a component that takes effect once, and that concurrent callers share.
struct ComponentTransaction<Input: Sendable, Output: Sendable>: Sendable {
    typealias Shared = SQLSharedTransaction<Input, Output>

    private let shared: Shared
    private let keyed: KeyedDatabase?

    /// The parameters are those of `SQLSharedTransaction`.
    init(
        on database: any SQLDatabase, key: @escaping @Sendable (Input) -> String, arrayBody: Shared.ArrayBody? = nil,
        records: @escaping Shared.Records
    ) {
        shared = Shared(on: database, key: key, arrayBody: arrayBody, records: records)
        keyed = database as? KeyedDatabase
    }

    /// `body` sees the caller and the partition key of the current task.
    func callAsFunction(_ input: Input, _ body: @escaping Shared.Body) async throws -> Output {
        let body: Shared.Body = ComponentDatabase.bindingCaller(body)
        guard let keyed else { return try await shared(input, body) }
        return try await keyed.withPass { try await shared(input, body) }
    }
}

/// A row that marks work as done, such as that of an event in an inbox.
struct Marker: Sendable {
    /// Finds the row; nil for one that is only written.
    var lookUp: SQLQuery?
    /// Returns the statement that adds the row, after the work; nil for one that is only read.
    var insertion: (@Sendable () throws -> SQLQuery)?
}

/// Work that is due unless one of its markers exists.
struct MarkedWork<Value: Sendable>: Sendable {
    let id: String
    /// The markers to check in order. Those before the first existing marker are written.
    let markers: [Marker]
    /// The input of an array body.
    let value: Value
}

/// Its output is the first marker that exists, or nil if the body has run.
typealias MarkedTransaction<Value: Sendable> = ComponentTransaction<MarkedWork<Value>, SQLRow?>

extension ComponentTransaction where Output == SQLRow? {
    init<Value>(on database: any SQLDatabase, arrayBody: Shared.ArrayBody? = nil) where Input == MarkedWork<Value> {
        self.init(on: database, key: { $0.id }, arrayBody: arrayBody) { try MarkedWork.perform($0, in: $1, run: $2) }
    }
}

extension MarkedWork {
    /// Runs the works that are due, and returns for each of the others its first marker that exists.
    ///
    /// - Parameter run: does the works at these indices, and returns for each whether its markers are to be written.
    static func perform(_ works: [MarkedWork], in sql: any SQLConnection, run: ([Int]) throws -> [Bool]) throws
        -> [SQLRow?]
    {
        // The markers at one position have the same text, and so become one statement.
        let positions: Range<Int> = 0..<works.reduce(0) { max($0, $1.markers.count) }
        var found: [SQLRow?] = works.map { _ in nil }
        var newCounts: [Int] = works.map { $0.markers.count }
        for position in positions {
            let open: [(index: Int, lookUp: SQLQuery)] = works.indices.compactMap { index in
                position < newCounts[index] ? works[index].markers[position].lookUp.map { (index, $0) } : nil
            }
            for (item, rows) in zip(open, try sql.query(each: open.map { $0.lookUp })) where !rows.isEmpty {
                found[item.index] = rows[0]
                newCounts[item.index] = position
            }
        }
        let due: [Int] = works.indices.filter { found[$0] == nil }
        for (index, isDone) in zip(due, try run(due)) where !isDone { newCounts[index] = 0 }
        for position in positions {
            let new: [Int] = works.indices.filter { position < newCounts[$0] }
            try sql.execute(each: new.compactMap { try works[$0].markers[position].insertion?() })
        }
        return found
    }
}
