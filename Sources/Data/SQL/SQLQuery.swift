/// A statement and the values that belong to it, which never become part of its text.
///
/// ```swift
/// "SELECT total FROM orders WHERE id = \(id) AND status IN (\(list: open))"
/// ```
///
/// Interpolated values are bound as parameters. Only `\(raw:)`, for the name of a table or column, becomes part of the
/// text, and it rejects anything but a plain identifier. One query is one statement.
public struct SQLQuery: Sendable {
    /// A binding's Swift type, which its value does not show, and the text after it.
    private struct Tail: Sendable {
        let type: Any.Type
        var text: String
    }

    /// What the platform wants from a statement, which an engine may then serve in its own way.
    package enum Purpose: Sendable {
        case ordinary
        /// It reads a page, which may take long, and which a replica may serve.
        case page
        /// It lists the columns of the table that is its only binding. See `SQLTable`.
        case columns
        /// The same, but a cached list is not good enough.
        case currentColumns
    }

    package static let emptyList = "SELECT NULL WHERE 1 = 0"

    /// The text before the first binding, and that after each. A batch builds a query for each item, and joins the text of only one.
    private var head: String
    private var tails: [Tail] = []
    public private(set) var bindings: [SQLValue] = []
    /// The `SQLError` to throw when this query is run. It is stored as `any Error`, which takes only one word.
    private var failure: (any Error)?
    /// Whether the text is a literal of the program, so that its prepared statement may be cached.
    private(set) var isReusable = true
    package var resultBound: SQLResultSize.Bound = .limit
    /// Whether it either fails or changes nothing, so that later statements see the same data as without it.
    package var isAssertion: Bool = false
    package var purpose: Purpose = .ordinary

    /// Creates a statement whose text is built at run time. Never put user input into `sql`.
    ///
    /// - Parameter sql: with one `?` for each binding, and no other question mark.
    public init(unchecked sql: String, bindings: [SQLValue] = []) {
        let texts = sql.utf8.split(separator: UInt8(ascii: "?"), omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
        head = texts[0]
        tails = texts.dropFirst().map { Tail(type: SQLValue.self, text: $0) }
        self.bindings = bindings
        isReusable = false
        if tails.count != bindings.count {
            failure = SQLError(.misuse, "\(tails.count) placeholders for \(bindings.count) bindings")
        }
        for value in bindings { check(value) }
    }

    /// The Swift type of each binding; for a nil, the type that it lacks.
    package var bindingTypes: [Any.Type] { tails.map(\.type) }

    package var bindsNull: Bool { bindings.contains(.null) }

    /// Returns whether it binds the value as an `SQLValue`, as a copy of rows does.
    func bindsUntyped(_ value: SQLValue) -> Bool {
        zip(bindings, tails).contains { $0 == value && $1.type == SQLValue.self }
    }

    /// The text with `?` for each binding.
    public var sql: String { sql { _ in "?" } }

    /// The text with placeholders as an engine writes them; `placeholder` is given their number, from 1.
    public func sql(placeholder: (Int) -> String) -> String {
        guard !tails.isEmpty else { return head }
        var text = head
        text.reserveCapacity(tails.reduce(head.utf8.count) { $0 + $1.text.utf8.count + 1 })
        for index in tails.indices {
            text += placeholder(index + 1)
            text += tails[index].text
        }
        return text
    }

    /// Returns the query with each `IN` list filled up to a power of two by repeating its last value.
    ///
    /// Each length is another statement for a server, and so many would evict the frequent ones from its cache.
    package func paddingLists() -> SQLQuery {
        guard !isReusable, failure == nil, bindings.count <= 16_384 else { return self }
        var padded: SQLQuery = self
        for end in tails.indices.reversed() where tails[end].text.utf8.first == UInt8(ascii: ")") {
            let count: Int = tails[..<end].reversed().prefix { $0.text == ", " }.count + 1
            guard count > 2, (count > end ? head : tails[end - count].text).hasSuffix(" IN (") else { continue }
            let missing: Int = 1 << (Int.bitWidth - (count - 1).leadingZeroBitCount) - count
            padded.tails.insert(
                contentsOf: repeatElement(Tail(type: tails[end].type, text: ", "), count: missing), at: end)
            padded.bindings.insert(contentsOf: repeatElement(bindings[end], count: missing), at: end)
        }
        return padded
    }

    /// Returns a query that begins with `text`, and continues like this one from the binding at `index` on.
    package func replacingText(beforeBinding index: Int, with text: String) -> SQLQuery {
        var query: SQLQuery = self
        query.head = text
        query.tails.removeFirst(index)
        query.bindings.removeFirst(index)
        return query
    }

    /// Returns a query of texts, each followed by one of the bindings of this one.
    package func picking(_ terms: [(text: String, binding: Int)]) -> SQLQuery {
        var query = SQLQuery(stringLiteral: terms.first?.text ?? "")
        query.bindings = terms.map { bindings[$0.binding] }
        query.tails = zip(terms, terms.dropFirst().map(\.text) + [""]).map {
            Tail(type: tails[$0.binding].type, text: $1)
        }
        return query
    }

    /// - Throws: if the query has a value that cannot be stored, or a `\(raw:)` that is not an identifier.
    public func validate() throws(SQLError) {
        guard let failure, var error = failure as? SQLError else { return }
        error.sql = error.sql ?? sql
        throw error
    }

    var firstWord: FirstWord { FirstWord(usualIn: head) ?? FirstWord(of: sql) }

    /// Also compares the lengths in bytes, because strings that are equal in Swift can differ for an engine.
    package func hasText(of other: SQLQuery) -> Bool {
        func isSame(_ own: String, _ other: String) -> Bool { own.utf8.count == other.utf8.count && own == other }
        return tails.count == other.tails.count && isSame(head, other.head)
            && tails.indices.allSatisfy { isSame(tails[$0].text, other.tails[$0].text) }
    }

    private mutating func check(_ value: SQLValue) {
        do { try value.validate() } catch { failure = failure ?? error }
    }

    /// Validates `rows`, and returns the SQL fragment `table (columns)`.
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
        head = text
    }

    public init(stringInterpolation: StringInterpolation) {
        self = stringInterpolation.query
    }

    public struct StringInterpolation: StringInterpolationProtocol {
        fileprivate var query: SQLQuery = ""

        public init(literalCapacity: Int, interpolationCount: Int) {
            query.bindings.reserveCapacity(interpolationCount)
            query.tails.reserveCapacity(interpolationCount)
        }

        public mutating func appendLiteral(_ literal: String) {
            if query.tails.isEmpty { query.head += literal } else { query.tails[query.tails.count - 1].text += literal }
        }

        /// Binds `value`, or NULL. This overload avoids the compiler's warning about interpolating an optional.
        @inlinable
        public mutating func appendInterpolation<Value: SQLBindable>(_ value: Value?) {
            if let value { appendInterpolation(value) } else { bind(.null, as: Value.self) }
        }

        /// Binds `value`.
        @inlinable
        public mutating func appendInterpolation<Value: SQLBindable>(_ value: Value) {
            do throws(SQLError) { bind(try value.sqlValue(), as: Value.self) } catch { bind(.null, failure: error) }
        }

        @usableFromInline
        mutating func bind(_ value: SQLValue, as type: Any.Type = SQLValue.self, failure: (any Error)? = nil) {
            query.failure = query.failure ?? failure
            query.check(value)
            query.bindings.append(value)
            query.tails.append(Tail(type: type, text: ""))
        }

        /// Binds each value, separated by commas: `id IN (\(list: ids))`. An empty list matches nothing.
        public mutating func appendInterpolation(list values: some Collection<some SQLBindable>) {
            append(values) { $0.appendInterpolation($1) }
        }

        mutating func append<Value>(_ values: some Collection<Value>, each: (inout Self, Value) -> Void) {
            query.isReusable = false
            if values.isEmpty { appendLiteral(SQLQuery.emptyList) }
            for (index, value) in values.enumerated() {
                if index > 0 { appendLiteral(", ") }
                each(&self, value)
            }
        }

        /// Inserts the name of a table or column, or `ASC`. Only letters, digits, `_` and separating dots are allowed.
        public mutating func appendInterpolation(raw identifier: String) {
            query.isReusable = false
            appendLiteral(identifier)
            if !Self.isIdentifier(identifier) {
                query.failure = query.failure ?? SQLError(.misuse, "not an identifier in \\(raw:)")
            }
        }

        /// Inserts names like `\(raw:)`, separated by commas.
        public mutating func appendInterpolation(names: [String]) {
            for (index, name) in names.enumerated() {
                if index > 0 { appendLiteral(", ") }
                appendInterpolation(raw: name)
            }
        }

        /// Inserts another query with its bindings.
        public mutating func appendInterpolation(_ part: SQLQuery) {
            appendLiteral(part.head)
            query.tails += part.tails
            query.bindings.append(contentsOf: part.bindings)
            query.failure = query.failure ?? part.failure
            query.isReusable = false
        }

        /// Inserts a name from the catalog, which may be a reserved word, or have any characters.
        mutating func appendInterpolation(name: String) {
            query.isReusable = false
            let isPlain: Bool = !name.utf8.contains(UInt8(ascii: "\""))
            appendLiteral("\"")
            appendLiteral(isPlain ? name : name.unicodeScalars.map { $0 == "\"" ? "\"\"" : String($0) }.joined())
            appendLiteral("\"")
        }

        private static func isIdentifier(_ text: String) -> Bool {
            guard text.utf8.count <= 128 else { return false }
            return text.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false).allSatisfy { part in
                guard let first = part.first, !(UInt8(ascii: "0")...UInt8(ascii: "9")).contains(first) else {
                    return false
                }
                return part.allSatisfy { byte in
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
