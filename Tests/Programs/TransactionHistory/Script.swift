import ApusPrimitives
import ApusSQL
import Dispatch

/// The body of a generated transaction. Its last statement stores a receipt with all that it has observed.
struct Script: Sendable {
    enum Operation: Sendable {
        case read(Int)
        /// Appends without reading.
        case append(Int)
        /// Appends with `RETURNING`.
        case appendAndRead(Int)
        /// Appends with `execute(each:)`, which has no result.
        case appendLater(Int)
        /// Appends by storing a value that it computes from a read, so that a stale read loses an update.
        case overwrite(Int)
        /// Append if the version is in a range, which only the count tells.
        case appendBelow(Int, version: Int)
        case appendFrom(Int, version: Int)
        case insert(Int)
        case insertUnlessTaken(Int)
        case slowCode
        case slowStatement
    }

    struct Rejection: Error {
        let steps: [Step]
        var takenKey: Int?
    }

    /// The keys below this are rows of `cells`, which always exist. The others are rows of `claims`, which are inserted.
    static let cellCount: Int = 40
    /// Longer than a body or a statement may delay its group.
    private static let slowSeconds: Double = 0.3

    let id: Int
    var operations: [Operation] = []
    var isRejected: Bool = false
    /// The number of runs in which the slow operations are slow.
    var slowRuns: Int = 0
    private let runs = Locked<Int>(0)

    init(id: Int) {
        self.id = id
    }

    static func writers(in text: String) -> [Int] { text.split(separator: " ").compactMap { Int($0) } }

    /// Blocks like a call to a service that never responds, until its timeout.
    private static func waitForSlowService() { _ = DispatchSemaphore(value: 0).wait(timeout: .now() + slowSeconds) }

    func run(on sql: any SQLConnection) throws -> [Step] {
        let isSlow: Bool = runs.withLock { exchange(&$0, with: $0 + 1) } < slowRuns
        var steps: [Step] = []
        for operation in operations { try perform(operation, on: sql, isSlow: isSlow, steps: &steps) }
        try sql.execute("INSERT INTO receipts VALUES (\(id), \(try steps.json))")
        if isRejected { throw Rejection(steps: steps) }
        return steps
    }

    /// Returns the statement that appends this transaction to a cell.
    func appending(to key: Int) -> SQLQuery {
        "UPDATE cells SET writers = writers || \(mark), version = version + 1 WHERE id = \(key)"
    }

    private var mark: String { " \(id)" }

    private func perform(_ operation: Operation, on sql: any SQLConnection, isSlow: Bool, steps: inout [Step]) throws {
        func observe(_ key: Int, _ query: SQLQuery) throws {
            let writers: [Int] = Self.writers(in: try sql.queryValue(query) ?? "")
            steps.append(Step(key: key, versions: writers.count...writers.count, writers: writers))
        }
        func write(_ key: Int, _ query: SQLQuery, if met: ClosedRange<Int>, else unmet: ClosedRange<Int>) throws {
            let hasWritten: Bool = try sql.execute(query) == 1
            steps.append(Step(key: key, versions: hasWritten ? met : unmet, hasWritten: hasWritten))
        }
        switch operation {
        case .read(let key):
            try observe(key, "SELECT writers FROM \(raw: key < Self.cellCount ? "cells" : "claims") WHERE id = \(key)")
        case .append(let key):
            try sql.execute(appending(to: key))
            steps.append(Step(key: key, hasWritten: true))
        case .appendAndRead(let key):
            steps.append(Step(key: key, hasWritten: true))
            try observe(key, "\(appending(to: key)) RETURNING writers")
        case .appendLater(let key):
            try sql.execute(each: [appending(to: key)])
            steps.append(Step(key: key, hasWritten: true))
        case .overwrite(let key):
            if steps.last(where: { $0.key == key })?.writers == nil {
                try perform(.read(key), on: sql, isSlow: isSlow, steps: &steps)
            }
            let writers: [Int] = (steps.last { $0.key == key }?.writers ?? []) + [id]
            let text: String = writers.map { " \($0)" }.joined()
            try sql.execute("UPDATE cells SET writers = \(text), version = \(writers.count) WHERE id = \(key)")
            steps.append(Step(key: key, hasWritten: true))
        case .appendBelow(let key, let version):
            let query: SQLQuery = "\(appending(to: key)) AND version < \(version)"
            try write(key, query, if: 0...version - 1, else: version...Int.max)
        case .appendFrom(let key, let version):
            let query: SQLQuery = "\(appending(to: key)) AND version >= \(version)"
            try write(key, query, if: version...Int.max, else: 0...version - 1)
        case .insert(let key):
            do {
                try write(key, "INSERT INTO claims VALUES (\(key), \(mark))", if: 0...0, else: 1...Int.max)
            } catch let error as SQLError where error.code == .uniqueViolation {
                throw Rejection(steps: steps, takenKey: key)
            }
        case .insertUnlessTaken(let key):
            let query: SQLQuery = "INSERT INTO claims VALUES (\(key), \(mark)) ON CONFLICT DO NOTHING"
            try write(key, query, if: 0...0, else: 1...Int.max)
        case .slowCode:
            if isSlow { Self.waitForSlowService() }
        case .slowStatement:
            if isSlow { try sql.execute("SELECT pg_sleep(\(Self.slowSeconds))") }
        }
    }
}
