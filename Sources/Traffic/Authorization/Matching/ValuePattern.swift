import ApusPatterns
package import ApusPrimitives

package struct PatternError: Error {
    package let message: String

    init(_ message: String) { self.message = message }
}

/// One value of a field of a rule.
package enum ValuePattern: Hashable, Sendable {
    case exact([UInt8])
    case prefix([UInt8])
    case suffix([UInt8])
    /// Any non-empty text.
    case present
    case template(PathTemplate)
    case block(AddressBlock)
    case port(Int)

    /// - Parameter namespace: the policy's namespace, which is the default for a service account.
    package init(_ text: String, for attribute: RequestAttribute, namespace: String) throws(PatternError) {
        guard !text.isEmpty else { throw PatternError("an empty value matches nothing; \"*\" matches any") }
        guard attribute.isFreeText || text.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
            throw PatternError("a space or a character beyond ASCII could never match here")
        }
        switch attribute {
        case .sourceAddress, .remoteAddress, .destinationAddress:
            guard let block = AddressBlock(text) else {
                throw PatternError("expected an IP address, or a block like 10.0.0.0/8")
            }
            self = .block(block)
        case .port:
            guard let port = UInt16(text) else { throw PatternError("expected a port from 0 to 65535, without *") }
            self = .port(Int(port))
        case .serviceAccount:
            let parts = text.split(separator: "/", omittingEmptySubsequences: false)
            guard parts.count <= 2, !parts.contains(""), !text.contains("*") else {
                throw PatternError("expected ACCOUNT or NAMESPACE/ACCOUNT, without *")
            }
            self = .exact(
                Array("ns/\(parts.count == 2 ? String(parts[0]) : namespace)/sa/\(parts[parts.count - 1])".utf8))
        case .path where text.contains("{*}") || text.contains("{**}"):
            self = .template(try PathTemplate(text))
        case .principal where text.hasPrefix("spiffe://"):
            throw PatternError("a principal is written without spiffe://")
        case .namespace where text.contains("/"), .trustDomain where text.contains("/"):
            throw PatternError("expected a name without /")
        default:
            self.init(wildcard: attribute == .host ? text.utf8.map(\.lowercased) : Array(text.utf8))
        }
    }

    private init(wildcard bytes: [UInt8]) {
        let star = UInt8(ascii: "*")
        self =
            if bytes == [star] { .present } else if bytes.first == star {
                .suffix(Array(bytes.dropFirst()))
            } else if bytes.last == star { .prefix(bytes.dropLast()) } else { .exact(bytes) }
    }

    /// Whether the pattern has a `*` that is matched literally, which is usually a mistake.
    package var hasLiteralStar: Bool {
        switch self {
        case .exact(let bytes), .prefix(let bytes), .suffix(let bytes): bytes.contains(UInt8(ascii: "*"))
        default: false
        }
    }

    func matches(_ text: UnsafeBufferPointer<UInt8>, ignoringCase: Bool) -> Bool {
        func has(_ bytes: [UInt8], at offset: Int) -> Bool {
            guard bytes.count <= text.count else { return false }
            // Compares backwards, because principals and paths tend to differ at the end.
            var index = bytes.count
            while index > 0 {
                index -= 1
                let byte = text[offset + index]
                if byte != bytes[index], !ignoringCase || byte.lowercased != bytes[index].lowercased { return false }
            }
            return true
        }
        return switch self {
        case .exact(let bytes): bytes.count == text.count && has(bytes, at: 0)
        case .prefix(let bytes): has(bytes, at: 0)
        case .suffix(let bytes): has(bytes, at: text.count - bytes.count)
        case .present: !text.isEmpty
        case .template(let template): template.matches(text, ignoringCase: ignoringCase)
        case .block, .port: false
        }
    }

    /// The literal parts of a path pattern, between which any text may stand.
    package var literals: [[UInt8]] {
        switch self {
        case .exact(let bytes): [bytes]
        case .prefix(let bytes): [bytes, []]
        case .suffix(let bytes): [bytes.first == .slash ? [] : [.slash], bytes]
        case .template(let template): template.literals
        case .present, .block, .port: []
        }
    }

    /// The pattern of a path with its escapes decoded, for comparison with decoded readings.
    var decoded: Self {
        switch self {
        case .exact(let bytes): .exact(PathReadings.decoded(bytes))
        case .prefix(let bytes): .prefix(PathReadings.decoded(bytes))
        case .suffix(let bytes): .suffix(PathReadings.decoded(bytes))
        case .template(let template): .template(template.mapping { PathReadings.decoded($0) })
        default: self
        }
    }

    /// Replaces `cluster.local` with `trustDomain`, as a whole value or at the start of a principal.
    func localized(to trustDomain: String) -> Self {
        func replaced(_ bytes: [UInt8]) -> [UInt8] {
            let domain = bytes.prefix { $0 != .slash }
            guard domain.elementsEqual(MeshWorkload.defaultTrustDomain.utf8) else { return bytes }
            return Array(trustDomain.utf8) + bytes.dropFirst(domain.count)
        }
        return switch self {
        case .exact(let bytes): .exact(replaced(bytes))
        case .prefix(let bytes): .prefix(replaced(bytes))
        default: self
        }
    }
}
