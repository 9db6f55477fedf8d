/// The input of a saga's step, with the fencing token of the coordinator that runs it.
public struct Fenced<Input: Codable & Sendable>: Codable, Sendable {
    /// The input itself.
    public let request: Input
    /// The value of `SagaContext.fencingToken`, as it was sent.
    public let fencingToken: Int64

    /// Combines an input with a token.
    @inlinable
    public init(request: Input, fencingToken: Int64) {
        self.request = request
        self.fencingToken = fencingToken
    }

    /// The checked token.
    ///
    /// - Throws: `Problem` 422 if it is negative.
    @inlinable
    public var token: ClaimToken {
        get throws {
            guard fencingToken >= 0 else { throw FieldErrors.fail("fencingToken", "must not be negative") }
            return ClaimToken(fencingToken)
        }
    }
}
