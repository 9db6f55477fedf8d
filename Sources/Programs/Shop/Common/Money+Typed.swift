import ApusApp
import ApusShopImport

extension Money {
    /// Parses the price of a form.
    ///
    /// - Throws: `Problem` 422 for the field `price`.
    init(typed text: String) throws {
        do { self = try Money(parsing: text) } catch {
            throw Problem.unprocessable("The price \(text.excerpt) \(error).", field: "price")
        }
    }
}
