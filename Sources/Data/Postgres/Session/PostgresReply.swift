import ApusSQL
import Foundation

/// The server's response to one command. It is empty until the session has made its round trip.
final class PostgresReply {
    /// The values of `ExecStatusType` that the engine uses.
    enum Status: Int32 {
        case copyIn = 4
        case error = 7
        case singleRow = 9
        case sync = 10
        case skipped = 11
    }

    private static let changingTags = ["UPDATE", "INSERT", "DELETE", "MERGE"]

    /// The result that ends the command. The rows arrive before it, each in a result of its own.
    var result: LibPQ.Handle?
    private(set) var rows: [SQLRow] = []
    /// Marks a commit without which the session has the wrong settings, and must not be used.
    var isEssential: Bool = false
    var isSavepointCommand: Bool = false
    /// Whether a NULL in a `NOT NULL` column may have come from a bound value.
    var mayBindNull: Bool = true
    private let pq: LibPQ
    private let sql: String?
    private let bound: SQLResultSize.Bound
    private var columns: [String] = []
    private var page: SQLResultSize = SQLResultSize()

    init(_ pq: LibPQ, sql: String? = nil, result: LibPQ.Handle? = nil, bound: SQLResultSize.Bound = .unlimited) {
        (self.pq, self.sql, self.result) = (pq, sql, result)
        self.bound = bound
    }

    deinit { pq.clear(result) }

    /// The text, if it is a query of the program and not a command of the engine.
    var statement: String? { bound == .limit ? sql : nil }
    var status: Status? { Status(rawValue: pq.resultStatus(result)) }

    var hasFailed: Bool { result != nil && status == .error }
    var hasSucceeded: Bool { result != nil && status != .error && status != .skipped }
    var lastValueIsTrue: Bool { rows.first?.values.last == .integer(1) }

    /// Such as `COMMIT` or `INSERT 0 3`.
    var tag: String { pq.cmdStatus(result).map { String(cString: $0) } ?? "" }

    var changedRows: Int {
        guard let tag = pq.cmdStatus(result),
            Self.changingTags.contains(where: { strncmp(tag, $0, $0.utf8.count) == 0 })
        else { return 0 }
        return strrchr(tag, Int32(UInt8(ascii: " "))).map { strtol($0, nil, 10) } ?? 0
    }

    /// Takes the next result of the command, and returns whether it was a row, which further results follow.
    ///
    /// - Parameter size: the size of the rows that this round trip has received so far.
    /// - Throws: `resultTooLarge` if they exceed `limit`.
    func take(_ next: LibPQ.Handle?, size: inout SQLResultSize, limit: Int) throws(SQLError) -> Bool {
        let isRow: Bool = pq.resultStatus(next) == Status.singleRow.rawValue
        defer { if isRow { pq.clear(next) } else { result = next } }
        for row in 0..<pq.ntuples(next) where !page.fillsPage {
            let indices: Range<Int32> = 0..<pq.nfields(next)
            if rows.isEmpty { columns = indices.map { String(cString: pq.fname(next, $0)) } }
            var origins: [SQLNumberOrigin] = []
            let values: [SQLValue] = indices.map { value(row, $0, of: next, origins: &origins) }
            var taken = SQLRow(columns: columns, values: values)
            taken.origins = origins
            rows.append(taken)
            if bound == .page { page.add(values) }
            guard bound == .limit else { continue }
            size.add(values)
            do { try size.check(against: limit) } catch { throw SQLError(error.code, error.message, sql: sql) }
        }
        return isRow
    }

    var parameterTypes: [UInt32] { (0..<pq.nparams(result)).map { pq.paramtype(result, $0) } }

    /// Returns the rows of each item of an `ArrayStatement`, whose last column is the item's index from 1.
    func rows(ofItems count: Int) -> [[SQLRow]] {
        var items = [[SQLRow]](repeating: [], count: count)
        let columns: [String] = columns.dropLast()
        for row in rows {
            guard case .integer(let index)? = row.values.last else { continue }
            var item = SQLRow(columns: columns, values: row.values.dropLast())
            item.origins = row.origins
            items[Int(index) - 1].append(item)
        }
        return items
    }

    /// The error of the command. Its code is `unavailable` if it ended the connection.
    var error: SQLError? {
        guard status == .error else { return nil }
        guard let state = field("C"), var message = field("M") else {
            return SQLError(.unavailable, "the connection to the server was lost", sql: sql)
        }
        let cause = PostgresError(
            sqlState: state, constraint: field("n"), routine: field("R"), position: field("P").flatMap { Int($0) })
        if message.hasSuffix("in statement pooling mode") {
            return SQLError(.cannotOpen, "\(message); set the pooler's pool_mode to transaction or session")
        }
        // These messages quote the value, and errors end up in logs.
        if cause.code == .invalidValue { message.replace(/(?s)".*"/, with: "…") }
        var error = SQLError(field("V") == "ERROR" ? cause.code : .unavailable, message, sql: sql, cause: cause)
        error.isProgramError = cause.isOfProgram || error.code == .notNullViolation && !mayBindNull
        return error
    }

    /// - Parameter letter: from "Error and Notice Message Fields" in PostgreSQL's manual.
    private func field(_ letter: Unicode.Scalar) -> String? {
        pq.resultErrorField(result, Int32(letter.value)).map { String(cString: $0) }
    }

    /// - Parameter origins: gets the digits of a number that has too many for a `Double`.
    private func value(_ row: Int32, _ column: Int32, of result: LibPQ.Handle?, origins: inout [SQLNumberOrigin])
        -> SQLValue
    {
        guard pq.getisnull(result, row, column) == 0 else { return .null }
        let start = pq.getvalue(result, row, column)
        let bytes = UnsafeRawBufferPointer(start: start, count: Int(pq.getlength(result, row, column)))
        var text: String { String(decoding: bytes, as: UTF8.self) }
        switch PostgresType(rawValue: pq.ftype(result, column)) {
        case .bool: return .integer(bytes.first == UInt8(ascii: "t") ? 1 : 0)
        case .int2, .int4, .int8, .oid: return .integer(strtoll(start, nil, 10))
        case .float4, .float8: return Double(text).flatMap { $0.isNaN ? nil : .real($0) } ?? .text(text)
        case .numeric:
            let value: SQLValue = Self.number(text)
            guard case .real = value, SQLNumberOrigin.significantDigits(in: text) > SQLNumberOrigin.maxDigits else {
                return value
            }
            // A stored number is copied with all its digits, whereas an average must be readable as a `Double`.
            guard pq.ftable(result, column) == 0 else { return .text(text) }
            origins += repeatElement(.stored(scale: nil), count: Int(column) - origins.count) + [.exact(text)]
            return value
        case .bytea:
            // `\x` and hexadecimal digits.
            func digit(_ offset: Int) -> UInt8 { (bytes[offset] & 15) + (bytes[offset] >> 6) * 9 }
            return .blob(stride(from: 2, to: bytes.count - 1, by: 2).map { digit($0) << 4 | digit($0 + 1) })
        default: return .text(text)
        }
    }

    /// Converts a `NUMERIC`, sum or average as SQLite would, but keeps a whole number as text if it would lose digits.
    private static func number(_ text: String) -> SQLValue {
        let point: String.Index = text.utf8.firstIndex(of: UInt8(ascii: ".")) ?? text.endIndex
        if text.utf8[point...].dropFirst().allSatisfy({ $0 == UInt8(ascii: "0") }) {
            return Int64(text[..<point]).map(SQLValue.integer) ?? .text(text)
        }
        return Double(text).map(SQLValue.real) ?? .text(text)
    }
}

extension SQLQuery {
    /// The same statement for a caller that wants no rows. It may have any number, of which at most a page is kept.
    var ignoringRows: SQLQuery { bounded(by: .page) }
}
