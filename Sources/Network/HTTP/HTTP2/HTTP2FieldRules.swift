/// Validates a list of fields against RFC 9113, sections 8.2 and 8.3, while it is decoded.
struct HTTP2FieldRules {
    enum Kind { case request, response, trailers }

    private(set) var fault: StaticString?
    var isTooLong = false
    private(set) var contentLength: Int?
    private var pseudo: UInt8 = 0
    private var regularSeen = false
    private var statusIsInformational = false
    private var pathIsEmpty = false
    private var methodIsConnect = false

    var isInformational: Bool { statusIsInformational }

    @inline(__always)
    mutating func note(
        _ name: HTTP2Name, _ kind: HTTP2FieldKind, _ value: UnsafeRawBufferPointer, valueIsValid: Bool
    ) {
        if !valueIsValid { broken("invalid byte in a field value (8.2.1)") }
        switch kind {
        case .regular: regularSeen = true
        case .pseudo: notePseudo(name, value)
        case .te:
            regularSeen = true
            if !value.isExactly("trailers") { broken("te with a value other than trailers (8.2.2)") }
        case .contentLength:
            regularSeen = true
            noteContentLength(value)
        case .malformed: broken("invalid field name (8.2)")
        }
    }

    @inline(__always)
    private mutating func notePseudo(_ name: HTTP2Name, _ value: UnsafeRawBufferPointer) {
        let bit = 1 << (name.rawValue &- HTTP2Name.method.rawValue) as UInt8
        if regularSeen { broken("pseudo-header field after a regular field (8.3)") }
        if pseudo & bit != 0 { broken("duplicate pseudo-header field (8.3)") }
        pseudo |= bit
        switch name {
        case .path: pathIsEmpty = value.isEmpty
        case .method: methodIsConnect = value.isExactly("CONNECT")
        case .status:
            guard value.count == 3, let status = value.decimal(), status >= 100 else {
                return broken(":status is not a three-digit number (8.3.2)")
            }
            statusIsInformational = status < 200
        default: break
        }
    }

    private mutating func noteContentLength(_ value: UnsafeRawBufferPointer) {
        guard let count = value.decimal(), contentLength == nil || contentLength == count else {
            return broken("invalid content-length (8.1.1)")
        }
        contentLength = count
    }

    private mutating func broken(_ rule: StaticString) {
        if fault == nil { fault = rule }
    }

    /// Returns the rule that the complete list violates as a list of this kind, if any.
    func verdict(as kind: Kind) -> StaticString? {
        if let fault { return fault }
        let bit = { (name: HTTP2Name) in 1 << (name.rawValue - HTTP2Name.method.rawValue) as UInt8 }
        switch kind {
        case .trailers:
            return pseudo == 0 ? nil : "pseudo-header field in trailers (8.3)"
        case .response:
            return pseudo == bit(.status) ? nil : "response whose pseudo-header fields are not exactly :status (8.3.2)"
        case .request:
            if pseudo & bit(.status) != 0 { return ":status in a request (8.3)" }
            if methodIsConnect {
                return pseudo == bit(.method) | bit(.authority) ? nil : "CONNECT with :scheme or :path (8.5)"
            }
            let needed = bit(.method) | bit(.scheme) | bit(.path)
            if pseudo & needed != needed { return "a request without :method, :scheme or :path (8.3.1)" }
            return pathIsEmpty ? "an empty :path (8.3.1)" : nil
        }
    }
}
