/// A token that is safe to put in a header, and that neither descriptions nor `dump` reveal.
package struct BearerToken: Equatable, Sendable, CustomStringConvertible, CustomReflectable {
    /// The name of the HTTP header, the gRPC metadata and the JSON member that carry a token.
    static let fieldName: String = "authorization"
    static let maxBytes: Int = 16_384
    static let repeatedField: Problem = .badRequest(
        "A call must not have more than one Authorization header.", field: fieldName)

    let text: String

    /// - Parameter field: the name of the token's place, for the error.
    /// - Throws: 400 for a malformed token.
    package init(_ text: String, field: String = "authorization") throws(Problem) {
        var text: String = text
        // The loop has no early exit, so that the compiler can vectorize it.
        let greatest: UInt8 = text.withUTF8 { $0.reduce(0) { max($0, $1 &- 0x21) } }
        guard (1...Self.maxBytes).contains(text.utf8.count), greatest <= 0x7E - 0x21 else {
            throw .badRequest("A bearer token must have 1 to \(Self.maxBytes) visible ASCII characters.", field: field)
        }
        self.text = text
    }

    /// Reads the token from a call's `Authorization` fields. Returns nil if there is no field with the Bearer scheme.
    ///
    /// - Throws: 400 for a malformed token. Also 400 for more than one field, because a proxy in front of this service
    ///   may have verified a different field than the one that would be used here.
    init?(fields: [String]) throws(Problem) {
        guard let field = fields.first else { return nil }
        guard fields.count == 1 else { throw Self.repeatedField }
        try self.init(field: field, scheme: "bearer")
    }

    /// Reads the token from the value of `Authorization`. Returns nil if that has another scheme.
    ///
    /// - Parameter scheme: in lowercase.
    init?(field: String, scheme: String) throws(Problem) {
        var field: String = field
        let text: String? = field.withUTF8 { bytes in
            let space: UInt8 = UInt8(ascii: " ")
            let given: Slice<UnsafeBufferPointer<UInt8>> = bytes.prefix { $0 != space }
            guard given.elementsEqual(scheme.utf8, by: { $0 == $1 || $0 | 0x20 == $1 }) else { return nil }
            let rest: Slice<UnsafeBufferPointer<UInt8>> = bytes[given.endIndex...].drop { $0 == space }
            return String(decoding: UnsafeBufferPointer(rebasing: rest), as: UTF8.self)
        }
        guard let text else { return nil }
        try self.init(text)
    }

    /// The value of an `Authorization` field with this token.
    package var field: String { "Bearer " + text }

    package var description: String { "<redacted>" }
    package var customMirror: Mirror { Mirror(self, children: []) }
}
