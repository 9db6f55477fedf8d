package import HTTPTypes

/// A request header that carries a member of a method's input.
package struct RESTHeader: Hashable, Sendable {
    static let idempotencyKey: String = "Idempotency-Key"
    /// The headers that describe the connection or the encoding of a message, in lower case. Only the host sets them.
    static let framing: Set<String> = [
        "connection", "content-encoding", "content-length", "host", "keep-alive", "proxy-connection", "te", "trailer",
        "transfer-encoding", "upgrade",
    ]

    package let name: String
    package let member: String

    var isIdempotencyKey: Bool { name.lowercased() == Self.idempotencyKey.lowercased() }

    /// The name as HTTP has it, or nil if a method cannot use this header.
    package var field: HTTPField.Name? { Self.field(named: name) }

    /// Returns nil for an invalid name, and for that of a `framing` header.
    static func field(named name: String) -> HTTPField.Name? {
        HTTPField.Name(name).flatMap { framing.contains($0.canonicalName) ? nil : $0 }
    }

    /// Converts the text of the header to JSON. The elements of a list are separated by commas.
    func json(_ text: String, as schema: TypeSchema?) -> JSONFragment {
        guard let element = RESTValue.element(of: schema) else { return RESTValue.json(text, as: schema) }
        let items: [Substring] = text.utf8.split(separator: UInt8(ascii: ",")).map { Self.trimmed(Substring($0)) }
        return .array(items.filter { !$0.isEmpty }.map { RESTValue.json(String($0), as: element) })
    }

    /// Converts the member's value to the text of the header.
    ///
    /// - Throws: `Problem` 400 if the receiver would read another value.
    func text(_ json: JSONFragment, as schema: TypeSchema?) throws -> String {
        let element: TypeSchema? = RESTValue.element(of: schema)
        let items: [String] = (element == nil ? [json] : json.elements).map {
            RESTValue.text($0, as: element ?? schema)
        }
        for item in items {
            let isText: Bool = !item.utf8.contains { $0 < 0x20 && $0 != 0x09 || $0 == 0x7F }
            let isOneElement: Bool = element == nil || !item.isEmpty && !item.utf8.contains(UInt8(ascii: ","))
            guard isText, isOneElement, Self.trimmed(item[...]).utf8.count == item.utf8.count else {
                throw Problem.badRequest("The header \(name) cannot carry this value of \"\(member)\".", field: member)
            }
        }
        return items.joined(separator: ", ")
    }

    /// Returns a decoding error with the name of the header in place of the member's, or nil if it concerns another member.
    func renaming(_ problem: Problem) -> Problem? {
        let field: String = problem.extensions["field"]?.stringValue ?? ""
        guard field == member || field.hasPrefix(member + "[") || field.hasPrefix(member + ".") else { return nil }
        let detail: String = (problem.detail ?? "").replacing(
            "\"\(field)\"", with: "The header \(name)", maxReplacements: 1)
        return isIdempotencyKey ? .badRequest(detail, field: name) : .unprocessable(detail, field: name)
    }

    /// The response to a request that has the member in its query or its body.
    var misplaced: Problem { .unprocessable("\"\(member)\" must be sent in the header \(name).", field: name) }

    private static func trimmed(_ text: Substring) -> Substring {
        var bytes: Substring.UTF8View = text.utf8
        while bytes.first == 0x20 || bytes.first == 0x09 { bytes = bytes.dropFirst() }
        while bytes.last == 0x20 || bytes.last == 0x09 { bytes = bytes.dropLast() }
        return Substring(bytes)
    }
}
