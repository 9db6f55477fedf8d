import ApusApp
import HTTPTypes

extension Request {
    private static let idempotencyKeyField = HTTPField.Name(IdempotencyKey.headerName)!

    /// Returns nil without the header, and throws `Problem` 400 if it is repeated or invalid.
    func idempotencyKey() throws -> IdempotencyKey? {
        let values: [String] = headers[values: Self.idempotencyKeyField]
        guard let text = values.first else { return nil }
        guard values.count == 1, let key = IdempotencyKey(text) else {
            throw Problem.badRequest(
                "\(IdempotencyKey.headerName) must be one value of 1 to \(IdempotencyKey.maxLength) visible "
                    + "ASCII characters.", field: IdempotencyKey.headerName)
        }
        return key
    }
}
