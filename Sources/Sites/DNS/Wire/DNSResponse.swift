package struct DNSResponse {
    package enum Code: UInt16, Sendable {
        case success, formatError, serverFailure, noSuchName, notImplemented, refused
        /// YXDOMAIN: a DNAME record leads to a name of more than 255 bytes (RFC 6672, 2.2).
        case nameTooLong
        case badVersion = 16
    }

    static let responseFlag: UInt16 = 0x8000
    static let opcodeMask: UInt16 = 0x7800

    package var code: Code
    package var answers: [DNSRecord]
    package var authorities: [DNSRecord] = []
    package var additionals: [DNSRecord] = []
    /// Whether it refers to a delegated zone. It is then authoritative only for the aliases that led there.
    var isReferral = false
    /// How many leading `additionals` are required glue (RFC 9471).
    var glueCount = 0
    /// Sends the client to TCP even though everything fits.
    var isTruncated = false
    /// How many of the 128 bits of the client subnet's address the answers depend on.
    var scopeBits = 0

    package init(code: Code = .success, answers: [DNSRecord] = []) {
        (self.code, self.answers) = (code, answers)
    }
}
