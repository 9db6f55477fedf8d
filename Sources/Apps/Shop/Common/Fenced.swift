import ApusRPC

/// The input of a saga's step, with the fencing token of the coordinator that runs it.
struct Fenced<Request: Codable & Sendable>: Codable, Sendable {
    let request: Request
    let fencingToken: Int64

    /// - Throws: `Problem` 422 for a negative one.
    var token: ClaimToken {
        get throws {
            guard fencingToken >= 0 else { throw FieldErrors.fail("fencingToken", "must not be negative") }
            return ClaimToken(fencingToken)
        }
    }
}
