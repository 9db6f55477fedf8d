public import ApusPrimitives

/// A reply, in RESP2 or RESP3. Its accessors read both forms of a type, and throw the server's error or `.unexpectedReply`.
public enum RedisValue: Hashable, Sendable {
    case null
    /// A string of any kind; also a big number, as its digits.
    case bytes(Bytes)
    case integer(Int64)
    case double(Double)
    case boolean(Bool)
    /// Also a set.
    case array([RedisValue])
    /// Alternating keys and values.
    case map([RedisValue])
    /// Only among the replies of a pipeline or a transaction; a single command throws it.
    case error(String)

    /// Nil for `null`.
    public var optional: RedisValue? {
        if case .null = self { nil } else { self }
    }

    /// Itself, unless it is an error.
    @discardableResult
    public func get() throws(RedisError) -> RedisValue {
        if case .error(let text) = self { throw RedisError(reply: text) }
        return self
    }

    public func bytes() throws(RedisError) -> Bytes {
        guard case .bytes(let bytes) = try get() else { throw .unexpected(self, wanted: "a string") }
        return bytes
    }

    /// Invalid UTF-8 is replaced.
    public func text() throws(RedisError) -> String { try bytes().text }

    public func integer() throws(RedisError) -> Int64 {
        switch try get() {
        case .integer(let number): return number
        case .boolean(let flag): return flag ? 1 : 0
        case .bytes(let digits): if let number = Int64(digits.text) { return number }
        default: break
        }
        throw .unexpected(self, wanted: "an integer")
    }

    public func double() throws(RedisError) -> Double {
        switch try get() {
        case .double(let number): return number
        case .integer(let number): return Double(number)
        case .bytes(let digits): if let number = Double(digits.text) { return number }
        default: break
        }
        throw .unexpected(self, wanted: "a number")
    }

    /// Returns the elements of an array, or the alternating keys and values of a map.
    package func elements() throws(RedisError) -> [RedisValue] {
        switch try get() {
        case .array(let elements), .map(let elements): return elements
        default: throw .unexpected(self, wanted: "an array")
        }
    }

    /// The element at `index`.
    public subscript(index: Int) -> RedisValue {
        get throws(RedisError) {
            let elements = try elements()
            guard elements.indices.contains(index) else { throw .unexpected(self, wanted: "an element \(index)") }
            return elements[index]
        }
    }

    /// Returns the pairs of a map, of an array of alternating keys and values, or of an array of pairs.
    package func pairs() throws(RedisError) -> [(key: RedisValue, value: RedisValue)] {
        let elements = try elements()
        if case .array = self, case .array? = elements.first {
            return try elements.map { pair throws(RedisError) in (try pair[0], try pair[1]) }
        }
        guard elements.count.isMultiple(of: 2) else { throw .unexpected(self, wanted: "pairs") }
        return stride(from: 0, to: elements.count, by: 2).map { (elements[$0], elements[$0 + 1]) }
    }

    /// `pairs()` by the text of their keys.
    public func fields() throws(RedisError) -> [String: RedisValue] {
        var fields: [String: RedisValue] = [:]
        for (key, value) in try pairs() { fields[try key.text()] = value }
        return fields
    }
}
