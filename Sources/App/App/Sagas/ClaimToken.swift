import HTTPTypes

/// The fencing token of a saga's coordinator. One that took the saga over later has a higher token.
///
/// A participant stores the highest token of each saga and rejects lower ones, so that a coordinator that was paused for
/// too long does no harm when it resumes.
public struct ClaimToken: Hashable, Sendable {
    /// The HTTP header that carries it.
    public static let headerName: String = SagaContext.fencingTokenHeader

    /// The value of `SagaContext.fencingToken`.
    public let value: Int64

    /// Creates a token without checking its value.
    @inlinable
    public init(_ value: Int64) {
        self.value = value
    }

    /// Parses the values of the header in a request.
    /// It throws `Problem` 400 unless there is exactly one, and it is a decimal number without a sign.
    public init(headers: [String]) throws {
        guard headers.count == 1, let text = headers.first, (1...19).contains(text.utf8.count),
            text.utf8.allSatisfy({ (48...57).contains($0) }), let value = Int64(text)
        else {
            throw Problem.badRequest(
                "The header \(Self.headerName) must be a single decimal number.", field: Self.headerName)
        }
        self.value = value
    }
}

extension Request {
    private static let fencingHeader: HTTPField.Name = HTTPField.Name(ClaimToken.headerName)!

    /// Returns the fencing token in the headers.
    ///
    /// - Throws: `Problem` 400 if it is missing or invalid.
    public func fencingToken() throws -> ClaimToken {
        try ClaimToken(headers: headers[values: Self.fencingHeader])
    }
}
