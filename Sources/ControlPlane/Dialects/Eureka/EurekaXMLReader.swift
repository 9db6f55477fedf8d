import ApusJSON
import ApusText

/// Reads XML into the form that `EurekaXMLWriter` takes. It rejects document types, and so all entities except the
/// predefined ones. If an element is repeated, the last one wins.
struct EurekaXMLReader {
    static let maximumDepth = 16
    private static let entities = ["lt": "<", "gt": ">", "amp": "&", "quot": "\"", "apos": "'"]

    private let bytes: [UInt8]
    private var rest: ArraySlice<UInt8>

    /// - Throws: `Problem` 400 with the line.
    static func read(_ body: [UInt8]) throws -> JSONValue {
        let bytes: [UInt8]
        do { bytes = Array(try TextFile.decode(body).utf8) } catch {
            throw Problem.badRequest("Invalid XML: \(error).")
        }
        var reader = Self(bytes: bytes, rest: bytes[...])
        try checkMarks(in: String(decoding: bytes, as: UTF8.self))
        let (members, text) = try reader.content(depth: 0)
        guard reader.rest.isEmpty, members.count == 1, text.isEmpty else { throw reader.expected("one root element") }
        return .object(members)
    }

    /// Reads up to a closing tag or the end of the document.
    private mutating func content(depth: Int) throws -> (members: [String: JSONValue], text: String) {
        var (members, text): ([String: JSONValue], String) = ([:], "")
        while !rest.isEmpty && !rest.starts(with: "</".utf8) {
            if take("<!--") {
                _ = try through("-->")
            } else if take("<?") {
                _ = try through("?>")
            } else if take("<![CDATA[") {
                text += try through("]]>")
            } else if take("<!") {
                throw expected("an element, not a document type")
            } else if take("<") {
                let name = try name()
                members[name] = try element(name, depth: depth + 1)
            } else {
                text += try characters(before: "<")
            }
        }
        try Self.checkMarks(in: text)
        return (members, text.trimmed)
    }

    private mutating func element(_ tag: String, depth: Int) throws -> JSONValue {
        guard depth <= Self.maximumDepth else { throw expected("at most \(Self.maximumDepth) levels") }
        var members: [String: JSONValue] = [:]
        while !take(">") {
            if take("/>") { return members.isEmpty ? "" : .object(members) }
            let name = try name()
            members["@" + name] = .string(try attributeValue())
        }
        let (children, text) = try content(depth: depth)
        guard take("</"), try name() == tag, take(">") else { throw expected("</\(tag)>") }
        members.merge(children) { $1 }
        if members.isEmpty { return .string(text) }
        if !text.isEmpty { members["$"] = .string(text) }
        return .object(members)
    }

    private mutating func attributeValue() throws -> String {
        guard take("=") else { throw expected("\"=\"") }
        skipSpace()
        guard let quote: Unicode.Scalar = take("\"") ? "\"" : take("'") ? "'" : nil else { throw expected("a quote") }
        let value = try characters(before: quote)
        try Self.checkMarks(in: value)
        guard take(String(quote)) else { throw expected("a closing quote") }
        skipSpace()
        return value
    }

    private mutating func name() throws -> String {
        let name = take { $0 > UInt8(ascii: " ") && !"<>/=\"'&".utf8.contains($0) }
        guard !name.isEmpty else { throw expected("a name") }
        skipSpace()
        return name
    }

    private mutating func characters(before end: Unicode.Scalar) throws -> String {
        var text = ""
        while true {
            text += take { $0 != UInt8(ascii: end) && $0 != UInt8(ascii: "&") }
            guard take("&") else { return text }
            let name = try through(";")
            let code =
                name.hasPrefix("#x")
                ? UInt32(name.dropFirst(2), radix: 16) : name.hasPrefix("#") ? UInt32(name.dropFirst()) : nil
            guard let character = Self.entities[name] ?? code.flatMap({ Unicode.Scalar($0) }).map({ String($0) }) else {
                throw expected("a predefined entity or a character reference")
            }
            text += character
        }
    }

    private mutating func through(_ end: String) throws -> String {
        guard let position = rest.indices.first(where: { rest[$0...].starts(with: end.utf8) }) else {
            throw expected("\"\(end)\"")
        }
        defer { rest = rest[(position + end.utf8.count)...] }
        return String(decoding: rest[..<position], as: UTF8.self)
    }

    /// Applies to the source and to decoded text, where references and comments can join runs of marks.
    private static func checkMarks(in text: String) throws {
        if CombiningMarks.exceed(in: text) { throw Problem.badRequest("Invalid XML: \(CombiningMarks.excess()).") }
    }

    private mutating func skipSpace() { _ = take { $0 <= UInt8(ascii: " ") } }

    private mutating func take(while isTaken: (UInt8) -> Bool) -> String {
        let taken = rest.prefix(while: isTaken)
        rest = rest[taken.endIndex...]
        return String(decoding: taken, as: UTF8.self)
    }

    private mutating func take(_ token: String) -> Bool {
        guard rest.starts(with: token.utf8) else { return false }
        rest = rest.dropFirst(token.utf8.count)
        return true
    }

    private func expected(_ what: String) -> Problem {
        let line = bytes[..<rest.startIndex].count { $0 == UInt8(ascii: "\n") } + 1
        return .badRequest("Invalid XML in line \(line): expected \(what).")
    }
}
