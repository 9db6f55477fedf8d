import ApusApp

/// A delivery address. Its fields are free text, because countries agree on no format.
struct Address: Codable, Sendable, Equatable {
    static let maxLength: Int = 200

    let name: String
    let street: String
    /// Nil where there are no postal codes.
    let postalCode: String?
    let city: String
    let country: String

    enum CodingKeys: String, CodingKey {
        case name, street, city, country
        case postalCode = "postal_code"
    }

    /// The fields in the order of an envelope.
    var fields: [String] { [name, street, postalCode ?? "", city, country] }

    /// The lines of an envelope.
    var rows: [String] { [name, street, postalCode.map { "\($0) \(city)" } ?? city, country] }

    var text: String { fields.filter { !$0.isEmpty }.joined(separator: ", ") }

    /// Returns the address in normal form, in which commas replace the line breaks of a field.
    ///
    /// - Throws: `Problem` 422 that names each invalid field.
    func validated() throws -> Address {
        var errors = FieldErrors()
        func field(_ key: CodingKeys, _ typed: String) -> String {
            let text: String = typed.plainLine(separator: ", ")
            errors.check(key == .postalCode || !text.isEmpty, "address.\(key.rawValue)", "must not be empty")
            errors.check(line: text, "address.\(key.rawValue)", maxLength: Self.maxLength)
            return text
        }
        let code: String = field(.postalCode, postalCode ?? "")
        let address = Address(
            name: field(.name, name), street: field(.street, street), postalCode: code.isEmpty ? nil : code,
            city: field(.city, city), country: field(.country, country))
        try errors.throwIfAny()
        return address
    }
}
