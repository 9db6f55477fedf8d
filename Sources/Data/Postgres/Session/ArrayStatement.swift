import ApusSQL

/// The form of a prepared statement that takes an array for each parameter, and so runs once for many items.
struct ArrayStatement {
    /// The type of each array's elements. The last array has the items' positions, from 1.
    let elements: [PostgresType]
    let text: String
    private let keys: [Int]?

    /// - Parameters:
    ///   - statement: the text for one item.
    ///   - types: the types of the bound values.
    ///   - inferred: the names of the parameter types that the server has inferred.
    init?(_ statement: String, types: [PostgresType], inferred: [String]) {
        guard !types.isEmpty, types.count == inferred.count else { return nil }
        // Other values are sent as text and parsed by the type's input function, as they are for one item.
        let binary: [String: PostgresType] = ["bigint": .int8, "double precision": .float8, "bytea": .bytea]
        elements = zip(types, inferred).map { binary[$1] == $0 ? $0 : .text } + [.int8]
        let numbers = 1...types.count
        let casts = zip(numbers, inferred).map { "CAST(apus_\($0) AS \($1)) AS apus_\($0)" }
        let columns = numbers.map { "unnest($\($0)) AS apus_\($0)" } + ["unnest($\(elements.count)) AS apus_place"]
        // In FROM, `unnest` would copy each array into a tuplestore, which takes three times as long.
        // The LIMIT removes no rows. It makes the planner expect one item, and so look each one up by an index.
        let source = """
            (SELECT \(casts.joined(separator: ", ")), apus_place
            FROM (SELECT \(columns.joined(separator: ", "))) AS apus_arrays
            LIMIT cardinality($1)) AS \(ArrayRewrite.items)
            """
        guard let rewrite = ArrayRewrite(statement, source: source) else { return nil }
        text = rewrite.text
        // Values of other types can differ here and be equal for the server, such as a UUID in upper and in lower case.
        let exact = types.indices.filter { [elements] in
            inferred[$0] == "text" || elements[$0] == .int8 || elements[$0] == .bytea
        }
        keys = rewrite.keys?.filter(exact.contains)
        if keys?.isEmpty == true { return nil }
    }

    /// Returns how many queries at the front may run as one statement; at least one.
    func countTogether(_ queries: ArraySlice<SQLQuery>) -> Int {
        guard let keys else { return queries.count }
        var seen = Set<[SQLValue]>(minimumCapacity: queries.count)
        return queries.prefix { query in seen.insert(keys.map { query.bindings[$0] }).inserted }.count
    }

    /// Returns a blob for each parameter, in the format of `array_send`.
    func arrays(of queries: ArraySlice<SQLQuery>) -> [SQLValue] {
        elements.enumerated().map { parameter, element in
            var bytes: [UInt8] = []
            bytes.reserveCapacity(20 + 40 * queries.count)
            // One dimension, may have NULLs, the type, the length and the lower bound.
            for word in [1, 1, element.rawValue, UInt32(queries.count), 1] { Self.append(word, to: &bytes) }
            if parameter == elements.count - 1 {
                for place in 1...Int64(queries.count) { Self.append(.integer(place), as: element, to: &bytes) }
            } else {
                for query in queries { Self.append(query.bindings[parameter], as: element, to: &bytes) }
            }
            return .blob(bytes)
        }
    }

    private static func append(_ value: SQLValue, as element: PostgresType, to bytes: inout [UInt8]) {
        func append(_ content: some Collection<UInt8>) {
            Self.append(UInt32(clamping: content.count), to: &bytes)
            bytes += content
        }
        switch value {
        case .null: Self.append(UInt32.max, to: &bytes)
        case .integer(let number) where element == .int8: withUnsafeBytes(of: number.bigEndian, append)
        case .real(let number) where element == .float8: withUnsafeBytes(of: number.bitPattern.bigEndian, append)
        case .integer(let number): append(String(number).utf8)
        case .real(let number): append(String(number).utf8)
        case .text(let text): append(text.utf8)
        case .blob(let blob): append(blob)
        }
    }

    private static func append(_ word: UInt32, to bytes: inout [UInt8]) {
        withUnsafeBytes(of: word.bigEndian) { bytes += $0 }
    }
}
