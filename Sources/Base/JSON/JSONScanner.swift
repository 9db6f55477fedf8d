import ApusText

/// Validates text against the JSON grammar (RFC 8259) before it is decoded.
///
/// It rejects what parsers disagree or crash on: nesting deeper than `maxDepth`, invalid UTF-8, lone surrogates, and
/// duplicate member names (RFC 7493). It makes one pass, without recursion.
public struct JSONScanner {
    public static let maxDepth = 64

    /// The position and the reason of a rejection. Lines and columns (in bytes) count from 1.
    public struct Malformed: Error, Equatable, CustomStringConvertible {
        public let reason: String
        public let offset: Int
        public let line: Int
        public let column: Int
        /// Whether the text is grammatical so far, but breaks another rule, such as the depth limit or unique names.
        package var isGrammatical = false
        /// Whether the text is valid JSON, but has a string with too many combining marks.
        package var hasTooManyMarks = false

        public var description: String { "\(reason) at line \(line), column \(column)" }
    }

    private enum Expectation {
        case value
        /// After `[`: a value or the end.
        case valueOrEnd
        /// After `{`: a name or the end.
        case nameOrEnd
        case name
        /// After a value: a comma, or the end of the array or object.
        case separator
    }

    private struct Open {
        let isObject: Bool
        let token: Int
        var memberCount = 0
        /// Empty while the members are few and their names are plain ASCII. Those are compared one by one, as bytes.
        var names: Set<String> = []
    }

    /// Up to this many names are compared one by one.
    private static let fewMembers = 24

    let text: UnsafeBufferPointer<UInt8>
    private let depthLimit: Int
    var position = 0
    private var open: [Open] = []
    private(set) var tokens: [JSONToken] = []

    /// - Throws: `Malformed`.
    public static func check(_ bytes: some Collection<UInt8>, maxDepth: Int = maxDepth) throws(Malformed) {
        var failure: Malformed?
        func scan(_ text: UnsafeBufferPointer<UInt8>) {
            do throws(Malformed) { _ = try tokens(of: text, maxDepth: maxDepth) } catch { failure = error }
        }
        if bytes.withContiguousStorageIfAvailable(scan) == nil { Array(bytes).withUnsafeBufferPointer(scan) }
        if let failure { throw failure }
    }

    /// - Returns: the tokens of all values and member names, in source order.
    static func tokens(
        of text: UnsafeBufferPointer<UInt8>, maxDepth: Int = maxDepth
    ) throws(Malformed) -> [JSONToken] {
        var scanner = JSONScanner(text: text, maxDepth: maxDepth)
        try scanner.run()
        scanner.skipSpace()
        if scanner.position < text.count { throw scanner.malformed("unexpected data after the value") }
        return scanner.tokens
    }

    /// Validates the first value at or after the offset `start`, in a text that may have several.
    ///
    /// - Returns: its bytes, or nil if only white space remains. The text after it is not examined.
    package static func value(in bytes: [UInt8], from start: Int = 0, maxDepth: Int) throws -> ArraySlice<UInt8>? {
        try bytes.withUnsafeBufferPointer { (text: UnsafeBufferPointer<UInt8>) throws -> ArraySlice<UInt8>? in
            var scanner = JSONScanner(text: text, maxDepth: maxDepth)
            scanner.position = start
            scanner.skipSpace()
            let first: Int = scanner.position
            guard first < text.count else { return nil }
            try scanner.run()
            return bytes[first..<scanner.position]
        }
    }

    private init(text: UnsafeBufferPointer<UInt8>, maxDepth: Int) {
        self.text = text
        depthLimit = maxDepth
        tokens.reserveCapacity(16)
    }

    private mutating func run() throws(Malformed) {
        guard text.count <= JSONToken.maxBytes else { throw malformed("longer than 2 GiB") }
        var expected = Expectation.value
        while true {
            skipSpace()
            guard position < text.count else { throw malformed("unexpected end of input") }
            switch (expected, text[position]) {
            case (.valueOrEnd, UInt8(ascii: "]")), (.nameOrEnd, UInt8(ascii: "}")): close()
            case (.name, UInt8(ascii: "\"")), (.nameOrEnd, UInt8(ascii: "\"")):
                try name()
                expected = .value
                continue
            case (.name, _), (.nameOrEnd, _): throw malformed("expected a member name in double quotes")
            case (.separator, UInt8(ascii: ",")):
                position += 1
                expected = open[open.count - 1].isObject ? .name : .value
                continue
            case (.separator, let byte):
                let isObject = open[open.count - 1].isObject
                guard byte == (isObject ? UInt8(ascii: "}") : UInt8(ascii: "]")) else {
                    throw malformed("expected a comma or the end of the \(isObject ? "object" : "array")")
                }
                close()
            case (_, UInt8(ascii: "{")):
                try begin(isObject: true)
                expected = .nameOrEnd
                continue
            case (_, UInt8(ascii: "[")):
                try begin(isObject: false)
                expected = .valueOrEnd
                continue
            default: try scalar()
            }
            if open.isEmpty { break }
            expected = .separator
        }
    }

    private mutating func begin(isObject: Bool) throws(Malformed) {
        guard open.count < depthLimit else { throw invalid("nested deeper than \(depthLimit) levels") }
        open.append(Open(isObject: isObject, token: tokens.count))
        tokens.append(JSONToken(start: position, end: 0, next: 0))
        position += 1
    }

    private mutating func close() {
        position += 1
        let closed: Open = open.removeLast()
        tokens[closed.token].close(end: position, next: tokens.count, hasHashedNames: !closed.names.isEmpty)
    }

    private mutating func name() throws(Malformed) {
        let start = position
        let isEscaped = try string()
        let name = JSONToken(start: start, end: position, next: tokens.count + 1, isEscaped: isEscaped)
        try checkMarks(from: start, isEscaped: isEscaped, limit: CombiningMarks.maxRun)
        guard !hasMember(name) else {
            position = start
            throw invalid("duplicate member name \"\(String(decoding: content(name).utf8.prefix(64), as: UTF8.self))\"")
        }
        tokens.append(name)
        skipSpace()
        guard position < text.count, text[position] == UInt8(ascii: ":") else {
            throw malformed("expected a colon after the member name")
        }
        position += 1
    }

    /// Records the name, and returns whether the current object already has it.
    private mutating func hasMember(_ name: JSONToken) -> Bool {
        let last = open.count - 1
        let count = open[last].memberCount
        open[last].memberCount += 1
        if open[last].names.isEmpty {
            if count < Self.fewMembers, isPlain(name) {
                return names(of: open[last].token, count).contains { isSame($0, name) }
            }
            open[last].names = Set(names(of: open[last].token, count).map(content))
        }
        return !open[last].names.insert(content(name)).inserted
    }

    private func names(of object: Int, _ count: Int) -> some Sequence<JSONToken> {
        sequence(state: (object + 1, count)) { state in
            guard state.1 > 0 else { return nil }
            let name = tokens[state.0]
            // Its value follows the name.
            if state.1 > 1 { state.0 = tokens[state.0 + 1].next }
            state.1 -= 1
            return name
        }
    }

    /// Whether a name is unescaped ASCII. Others can differ in bytes yet be equal `Dictionary` keys, dropping a member.
    private func isPlain(_ name: JSONToken) -> Bool {
        !name.isEscaped && text[name.start..<name.end].allSatisfy { $0 < 0x80 }
    }

    private func isSame(_ one: JSONToken, _ other: JSONToken) -> Bool {
        one.end - one.start == other.end - other.start
            && text[one.start..<one.end].elementsEqual(text[other.start..<other.end])
    }

    private func content(_ name: JSONToken) -> String {
        let bytes = UnsafeBufferPointer(rebasing: text[name.start + 1..<name.end - 1])
        return String(decoding: JSONString.content(bytes), as: UTF8.self)
    }

    /// Rejects the string that ends at `position` if comparing or hashing it would take quadratic time.
    private mutating func checkMarks(from start: Int, isEscaped: Bool, limit: Int) throws(Malformed) {
        guard position - start > limit else { return }
        let string = UnsafeBufferPointer(rebasing: text[start + 1..<position - 1])
        let isExceeded =
            isEscaped
            ? JSONString.content(string).withUnsafeBytes { CombiningMarks.exceed(limit, in: $0) }
            : CombiningMarks.exceed(limit, in: UnsafeRawBufferPointer(string))
        guard isExceeded else { return }
        position = start
        var error = invalid("a string has \(CombiningMarks.excess(over: limit))")
        error.hasTooManyMarks = true
        throw error
    }

    private mutating func scalar() throws(Malformed) {
        let start = position
        var isEscaped = false
        switch text[position] {
        case UInt8(ascii: "\""):
            isEscaped = try string()
            try checkMarks(from: start, isEscaped: isEscaped, limit: CombiningMarks.maxRunInValue)
        case UInt8(ascii: "t"): try word("true")
        case UInt8(ascii: "f"): try word("false")
        case UInt8(ascii: "n"): try word("null")
        case UInt8(ascii: "-"), UInt8(ascii: "0")...UInt8(ascii: "9"): try number()
        default: throw malformed("expected a value")
        }
        tokens.append(JSONToken(start: start, end: position, next: tokens.count + 1, isEscaped: isEscaped))
    }

    private mutating func word(_ word: StaticString) throws(Malformed) {
        let length = word.utf8CodeUnitCount
        guard text.count - position >= length,
            (0..<length).allSatisfy({ text[position + $0] == word.utf8Start[$0] })
        else { throw malformed("expected a value") }
        position += length
    }

    private mutating func number() throws(Malformed) {
        if text[position] == UInt8(ascii: "-") { position += 1 }
        let first = position
        try digits()
        guard text[first] != UInt8(ascii: "0") || position == first + 1 else {
            position = first
            throw malformed("leading zero in a number")
        }
        if position < text.count, text[position] == UInt8(ascii: ".") {
            position += 1
            try digits()
        }
        guard position < text.count, text[position] | 0x20 == UInt8(ascii: "e") else { return }
        position += 1
        if position < text.count, text[position] == UInt8(ascii: "+") || text[position] == UInt8(ascii: "-") {
            position += 1
        }
        try digits()
    }

    private mutating func digits() throws(Malformed) {
        let start = position
        while position < text.count, (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(text[position]) { position += 1 }
        if position == start { throw malformed("expected a digit") }
    }

    private mutating func skipSpace() {
        while position < text.count {
            switch text[position] {
            case 0x20, 0x09, 0x0A, 0x0D: position += 1
            default: return
            }
        }
    }

    private func invalid(_ reason: String) -> Malformed {
        var error = malformed(reason)
        error.isGrammatical = true
        return error
    }

    func malformed(_ reason: String) -> Malformed {
        let before = text[..<min(position, text.count)]
        let line = before.reduce(1) { $1 == 0x0A ? $0 + 1 : $0 }
        let column = before.count - (before.lastIndex(of: 0x0A).map { $0 + 1 } ?? 0) + 1
        return Malformed(reason: reason, offset: before.count, line: line, column: column)
    }
}
