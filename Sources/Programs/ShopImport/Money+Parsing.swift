extension Money {
    /// Parses a price that a person typed, such as `12.30`, `12,30 €` or `1.200,-`.
    ///
    /// - Throws: an error whose description continues "The price", also if the text is ambiguous or names another currency.
    public init(parsing text: String) throws { self.init(try AmountParser().cents(text)) }
}
