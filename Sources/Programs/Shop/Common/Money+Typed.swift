import ApusApp

extension Money {
    /// Parses a price that a person typed, such as `12.30`, `12,30 €` or `1.200,-`.
    ///
    /// - Throws: `Problem` 422 for the field `price`, also if the text is ambiguous or names another currency.
    init(typed text: String) throws {
        do { self.init(try AmountParser().cents(text)) } catch {
            throw Problem.unprocessable("The price \(text.excerpt) \(error).", field: "price")
        }
    }
}
