import Foundation

/// A statement and the values that belong to it, which never become part of its text.
///
/// ```swift
/// "SELECT total FROM orders WHERE id = \(id) AND status IN (\(list: open))"
/// ```
///
/// Whatever is interpolated is bound as a parameter. Only `\(raw:)`, for the name of a table or column, enters the
/// text, and refuses anything but a plain identifier. One query is one statement.
public struct SQLQuery: Sendable {
    package static let emptyList = "SELECT NULL WHERE 1 = 0"

    /// The text with `?` for each binding.
    public private(set) var sql: String
    /// Where those are in it, in bytes.
    private var placeholders: [Int] = []
    public private(set) var bindings: [SQLValue]
    /// Why this query cannot run; thrown when it is.
    private(set) var failure: SQLError?
    /// Whether the text is one of those the program has written down, so that a prepared statement may be kept.
    private(set) var isReusable: Bool

    /// A statement whose text was made at run time. Never put a value of a user into `sql`.
    ///
    /// - Parameter sql: with one `?` for each binding, and no other question mark.
    public init(unchecked sql: String, bindings: [SQLValue] = []) {
        self.sql = sql
        let found = sql.utf8.enumerated().filter { $0.element == UInt8(ascii: "?") }.map(\.offset)
        if found.count == bindings.count {
            placeholders = found
        } else {
            failure = SQLError(.misuse, "\(found.count) placeholders for \(bindings.count) bindings", sql: sql)
        }
        self.bindings = bindings
        isReusable = false
    }

    /// The text with placeholders as an engine writes them; `placeholder` is given their number, from 1.
    public func sql(placeholder: (Int) -> String) -> String {
        let bytes = Array(sql.utf8)
        var (text, start) = ("", 0)
        for (place, number) in zip(placeholders, 1...) {
            text += String(decoding: bytes[start..<place], as: UTF8.self) + placeholder(number)
            start = place + 1
        }
        return text + String(decoding: bytes[start...], as: UTF8.self)
    }

    /// - Throws: what made the query invalid: a value that cannot be stored, or a `\(raw:)` that is no identifier.
    public func validate() throws(SQLError) {
        if var failure {
            failure.sql = failure.sql ?? sql
            throw failure
        }
        do {
            for binding in bindings { try binding.validate() }
        } catch {
            throw SQLError(error.code, error.message, sql: sql)
        }
    }

    /// Texts can be equal as strings and differ for an engine.
    package func hasText(of other: SQLQuery) -> Bool {
        sql.utf8.count == other.sql.utf8.count
            && sql.withCString { own in other.sql.withCString { memcmp(own, $0, sql.utf8.count) == 0 } }
    }

    /// `table (columns)`, once it is known that `rows` fit.
    package static func target(of rows: [[SQLValue]], table: String, columns: [String]) throws(SQLError) -> SQLQuery {
        let target: SQLQuery = "\(raw: table) (\(names: columns))"
        try target.validate()
        for (index, row) in rows.enumerated() {
            guard row.count == columns.count else {
                throw SQLError(.misuse, "row \(index) has \(row.count) values for \(columns.count) columns of \(table)")
            }
            for value in row { try value.validate() }
        }
        return target
    }
}

extension SQLQuery: ExpressibleByStringInterpolation {
    public init(stringLiteral text: String) {
        sql = text
        bindings = []
        isReusable = true
    }

    public init(stringInterpolation: StringInterpolation) {
        self = stringInterpolation.query
    }

    public struct StringInterpolation: StringInterpolationProtocol {
        fileprivate var query: SQLQuery = ""

        public init(literalCapacity: Int, interpolationCount: Int) {
            query.bindings.reserveCapacity(interpolationCount)
            query.placeholders.reserveCapacity(interpolationCount)
            query.sql.reserveCapacity(literalCapacity + interpolationCount)
        }

        public mutating func appendLiteral(_ literal: String) {
            query.sql += literal
        }

        /// Binds `value`, or NULL. (With this overload the compiler does not warn of optionals in a text.)
        public mutating func appendInterpolation(_ value: (some SQLBindable)?) {
            if let value { appendInterpolation(value) } else { appendInterpolation(SQLValue.null) }
        }

        /// Binds `value`.
        public mutating func appendInterpolation(_ value: some SQLBindable) {
            do throws(SQLError) {
                query.bindings.append(try value.sqlValue())
            } catch {
                query.bindings.append(.null)
                query.failure = query.failure ?? error
            }
            query.placeholders.append(query.sql.utf8.count)
            appendLiteral("?")
        }

        /// Binds each value, separated by commas: `id IN (\(list: ids))`. An empty list matches nothing.
        public mutating func appendInterpolation(list values: some Collection<some SQLBindable>) {
            query.isReusable = false
            if values.isEmpty { appendLiteral(SQLQuery.emptyList) }
            for (index, value) in values.enumerated() {
                if index > 0 { appendLiteral(", ") }
                appendInterpolation(value)
            }
        }

        /// The name of a table or a column, or `ASC`: letters, digits and `_`, with dots between.
        public mutating func appendInterpolation(raw identifier: String) {
            query.isReusable = false
            appendLiteral(identifier)
            if !Self.isIdentifier(identifier) {
                query.failure = query.failure ?? SQLError(.misuse, "not an identifier in \\(raw:)")
            }
        }

        /// Names, separated by commas, each as by `\(raw:)`.
        public mutating func appendInterpolation(names: [String]) {
            for (index, name) in names.enumerated() {
                if index > 0 { appendLiteral(", ") }
                appendInterpolation(raw: name)
            }
        }

        /// Another query as a part of this one, with its bindings.
        public mutating func appendInterpolation(_ part: SQLQuery) {
            let start = query.sql.utf8.count
            query.placeholders += part.placeholders.map { start + $0 }
            appendLiteral(part.sql)
            query.bindings.append(contentsOf: part.bindings)
            query.failure = query.failure ?? part.failure
            query.isReusable = false
        }

        private static func isIdentifier(_ text: String) -> Bool {
            guard text.utf8.count <= 128 else { return false }
            return text.split(separator: ".", omittingEmptySubsequences: false).allSatisfy { part in
                guard let first = part.utf8.first, !(UInt8(ascii: "0")...UInt8(ascii: "9")).contains(first) else {
                    return false
                }
                return part.utf8.allSatisfy { byte in
                    switch byte {
                    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                        UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"):
                        true
                    default: false
                    }
                }
            }
        }
    }
}
