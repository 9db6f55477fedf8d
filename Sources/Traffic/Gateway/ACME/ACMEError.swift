struct ACMEError: Error, CustomStringConvertible {
    /// An error as the certificate authority reports it (RFC 8555, section 6.7).
    struct Document: Decodable {
        let type: String?
        let detail: String?
    }

    let description: String
    /// The ACME error type without the prefix `urn:ietf:params:acme:error:`, such as `badNonce`.
    private(set) var type: String?
    var retryAfter: Duration?
    var status: Int?

    init(_ description: String) {
        self.description = description
    }

    init(_ what: String, _ document: Document?) {
        let type = document?.type.map { String($0.trimmingPrefix("urn:ietf:params:acme:error:")) }
        description = [what, type, document?.detail].compactMap(\.self).joined(separator: ": ")
        self.type = type
    }
}
