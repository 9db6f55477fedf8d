/// A JSON text that `JSONScanner` has accepted, or a value in one. It can be split without decoding its contents.
package struct JSONFragment: Sendable {
    /// The text without surrounding white space.
    package let bytes: ArraySlice<UInt8>

    package static let null = JSONFragment(accepted: Array("null".utf8)[...])
    package static let emptyObject = JSONFragment(accepted: Array("{}".utf8)[...])

    /// - Parameter accepted: text that `JSONScanner` has accepted.
    package init(accepted bytes: ArraySlice<UInt8>) {
        var bytes = bytes
        while let first = bytes.first, Self.isSpace(first) { bytes.removeFirst() }
        while let last = bytes.last, Self.isSpace(last) { bytes.removeLast() }
        self.bytes = bytes
    }

    package init(string: String) {
        bytes = (JSONWriter.encode(string) ?? [])[...]
    }

    /// - Throws: `EncodingError`.
    package init(encoding value: some Encodable) throws {
        bytes = try JSONCoding.encodeQuickly(value)[...]
    }

    package init?(checking text: String) {
        let bytes = Array(text.utf8)
        guard (try? JSONScanner.check(bytes)) != nil else { return nil }
        self.init(accepted: bytes[...])
    }

    package var isObject: Bool { bytes.first == UInt8(ascii: "{") }
    package var isArray: Bool { bytes.first == UInt8(ascii: "[") }
    package var isString: Bool { bytes.first == UInt8(ascii: "\"") }
    package var isNull: Bool { bytes.first == UInt8(ascii: "n") }
    package var isNumber: Bool { bytes.first.map { $0 == UInt8(ascii: "-") || Self.isDigit($0) } ?? false }

    /// The source text, for numbers, Booleans and values that are passed on as JSON.
    package var source: String { String(decoding: bytes, as: UTF8.self) }

    package var string: String? {
        guard isString else { return nil }
        let content = bytes.dropFirst().dropLast()
        guard content.contains(UInt8(ascii: "\\")) else { return String(decoding: content, as: UTF8.self) }
        return content.withUnsafeBufferPointer { String(decoding: JSONString.content($0), as: UTF8.self) }
    }

    /// The members of an object, in source order; empty for any other value.
    package var members: [(name: String, value: JSONFragment)] {
        guard isObject else { return [] }
        var members: [(name: String, value: JSONFragment)] = []
        var index = next(after: bytes.startIndex)
        while bytes[index] != UInt8(ascii: "}") {
            let nameEnd = end(of: index)
            let colon = skipSpace(nameEnd)
            let start = next(after: colon)
            let valueEnd = end(of: start)
            members.append(
                (
                    JSONFragment(accepted: bytes[index..<nameEnd]).string ?? "",
                    JSONFragment(accepted: bytes[start..<valueEnd])
                ))
            index = skipSpace(valueEnd)
            if bytes[index] == UInt8(ascii: ",") { index = next(after: index) }
        }
        return members
    }

    package var elements: [JSONFragment] {
        guard isArray else { return [] }
        var elements: [JSONFragment] = []
        var index = next(after: bytes.startIndex)
        while bytes[index] != UInt8(ascii: "]") {
            let valueEnd = end(of: index)
            elements.append(JSONFragment(accepted: bytes[index..<valueEnd]))
            index = skipSpace(valueEnd)
            if bytes[index] == UInt8(ascii: ",") { index = next(after: index) }
        }
        return elements
    }

    package static func object(_ members: some Sequence<(name: String, value: JSONFragment)>) -> JSONFragment {
        var text: [UInt8] = [UInt8(ascii: "{")]
        for (name, value) in members {
            if text.count > 1 { text.append(UInt8(ascii: ",")) }
            text += JSONFragment(string: name).bytes
            text.append(UInt8(ascii: ":"))
            text += value.bytes
        }
        text.append(UInt8(ascii: "}"))
        return JSONFragment(accepted: text[...])
    }

    package static func array(_ elements: some Sequence<JSONFragment>) -> JSONFragment {
        let text = elements.map(\.bytes).joined(separator: [UInt8(ascii: ",")])
        return JSONFragment(accepted: ([UInt8(ascii: "[")] + text + [UInt8(ascii: "]")])[...])
    }

    private func next(after index: Int) -> Int { skipSpace(index + 1) }

    private func skipSpace(_ start: Int) -> Int {
        var index = start
        while Self.isSpace(bytes[index]) { index += 1 }
        return index
    }

    /// Returns the index after the value that begins at `start`.
    private func end(of start: Int) -> Int {
        var depth = 0
        var index = start
        while index < bytes.endIndex {
            switch bytes[index] {
            case UInt8(ascii: "\""):
                index = endOfString(index)
                if depth == 0 { return index }
                continue
            case UInt8(ascii: "{"), UInt8(ascii: "["): depth += 1
            case UInt8(ascii: "}"), UInt8(ascii: "]"):
                // The enclosing container ends, and with it a number or literal.
                if depth == 0 { return index }
                depth -= 1
                if depth == 0 { return index + 1 }
            case UInt8(ascii: ",") where depth == 0: return index
            case let byte where depth == 0 && Self.isSpace(byte): return index
            default: break
            }
            index += 1
        }
        return index
    }

    private func endOfString(_ start: Int) -> Int {
        var index = start + 1
        while bytes[index] != UInt8(ascii: "\"") { index += bytes[index] == UInt8(ascii: "\\") ? 2 : 1 }
        return index + 1
    }

    private static func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || (0x09...0x0D).contains(byte) }
    private static func isDigit(_ byte: UInt8) -> Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) }
}
