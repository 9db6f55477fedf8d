import ApusApp

extension IdempotencyKey {
    /// Parses the value of the header, or throws `Problem` 400. Repeated headers are joined with a space, and so are invalid.
    init(header text: String) throws {
        guard let key = IdempotencyKey(text) else {
            throw Problem.badRequest(
                "\(Self.headerName) must be one value of 1 to \(Self.maxLength) visible ASCII characters.",
                field: Self.headerName)
        }
        self = key
    }
}
