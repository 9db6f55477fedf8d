/// A token that is safe to put in a header, and that neither descriptions nor `dump` reveal.
struct BearerToken: Equatable, Sendable, CustomStringConvertible, CustomReflectable {
    /// The name of the HTTP header, the gRPC metadata and the JSON member that carry a token.
    static let fieldName: String = "authorization"
    static let maxBytes: Int = 16_384

    let text: String

    /// - Throws: 400 for a malformed token.
    init(_ text: String) throws(Problem) {
        var text: String = text
        let isVisible: Bool = text.withUTF8 { $0.allSatisfy { (0x21...0x7E).contains($0) } }
        guard (1...Self.maxBytes).contains(text.utf8.count), isVisible else {
            throw .badRequest(
                "A bearer token must have 1 to \(Self.maxBytes) visible ASCII characters.", field: Self.fieldName)
        }
        self.text = text
    }

    /// Reads the token from a call's `Authorization` fields. Returns nil if there is no field with the Bearer scheme.
    ///
    /// - Throws: 400 for a malformed token. Also 400 for more than one field, because a proxy in front of this service
    ///   may have verified a different field than the one that would be used here.
    init?(fields: [String]) throws(Problem) {
        guard let field = fields.first else { return nil }
        guard fields.count == 1 else {
            throw .badRequest("A call must not have more than one Authorization header.", field: Self.fieldName)
        }
        let space = UInt8(ascii: " ")
        let scheme = field.utf8.prefix { $0 != space }
        guard scheme.lazy.map({ $0 | 0x20 }).elementsEqual("bearer".utf8) else { return nil }
        try self.init(String(Substring(field.utf8[scheme.endIndex...].drop { $0 == space })))
    }

    var field: String { "Bearer " + text }

    var description: String { "<redacted>" }
    var customMirror: Mirror { Mirror(self, children: []) }
}
