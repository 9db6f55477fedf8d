import ApusRPC
import ApusText
import Foundation

/// The fields of a form as they were typed, and their errors. A name may occur several times.
///
/// `Request.form(context:allowing:)` reads them. A literal, such as `["title": note.title]`, fills a form for the first time.
public struct FormFields: ExpressibleByDictionaryLiteral, Sendable {
    static let invalidText: Problem = .badRequest("A field is not valid UTF-8.")

    package private(set) var pairs: [(name: String, value: String)]
    /// The errors to show beside the fields. `rejected(by:)` sets them.
    public var errors: FieldErrors = FieldErrors()

    public init(dictionaryLiteral pairs: (String, String)...) {
        self.pairs = pairs.map { (name: $0.0, value: $0.1) }
    }

    /// Parses a query, or a body of the type `application/x-www-form-urlencoded`.
    ///
    /// - Throws: `Problem` 400 for more than `maxFields` fields, or for text that is not percent-encoded UTF-8.
    public init(encoded text: String, maxFields: Int = 1_000) throws {
        let texts: [Substring.UTF8View] = text[...].utf8.split(separator: UInt8(ascii: "&"), maxSplits: maxFields)
        guard texts.count <= maxFields else { throw Problem.badRequest("A request may have \(maxFields) fields.") }
        pairs = try texts.map { pair in
            let name: Substring.UTF8View = pair.prefix { $0 != UInt8(ascii: "=") }
            return (try Self.decoded(name), try Self.decoded(pair.dropFirst(name.count + 1)))
        }
    }

    /// Returns `path` with a query of those fields that are not empty, which are percent-encoded.
    public static func url(_ path: String, _ fields: KeyValuePairs<String, String>) -> String {
        let query: String = encoded(fields.filter { !$0.value.isEmpty })
        return query.isEmpty ? path : path + (path.contains("?") ? "&" : "?") + query
    }

    package static func encoded(_ fields: some Sequence<(key: String, value: String)>) -> String {
        fields.map { "\(URLCoding.escape($0.key))=\(URLCoding.escape($0.value))" }.joined(separator: "&")
    }

    /// The last value of a field; empty if it is absent, as a checkbox is that is not checked.
    public subscript(name: String) -> String { pairs.last { $0.name == name }?.value ?? "" }

    /// Returns all values of a field, such as the choices of a `select` with `multiple`.
    public func values(_ name: String) -> [String] { pairs.filter { $0.name == name }.map(\.value) }

    /// Decodes a struct whose members have the names of the fields. Other fields, such as buttons, are ignored.
    ///
    /// | member | field |
    /// | --- | --- |
    /// | `Bool` | a checkbox; false if it is absent |
    /// | an optional | nil if it is absent or blank |
    /// | a list | a repeated name; empty if it is absent |
    /// | `Date` | an input of the type `date` or `datetime-local`, taken as UTC |
    /// | a struct, or a list of structs | names such as `address.city` and `lines[0].quantity` |
    ///
    /// - Throws: the `problem` of `FieldErrors`; `TypeSchema.Unknown` for a type that needs `SchemaExample`.
    public func decode<Value: Decodable>(_ type: Value.Type = Value.self) throws -> Value {
        let form: FormJSON = try FormJSON(pairs, as: type)
        var errors: FieldErrors = FieldErrors()
        errors.list = form.errors
        try errors.throwIfAny()
        do {
            return try TypeSchema.listingCases { try JSONCoding.decode(type, from: form.json.bytes) }
        } catch let problem as Problem {
            throw FieldErrors(problem)?.problem ?? problem
        }
    }

    /// Returns the form with the `errors` that a `Problem` names, to show it again.
    ///
    /// - Throws: `error`, unless it is a 4xx that names a field, as those of `decode` and `FieldErrors` do.
    public func rejected(by error: any Error) throws -> FormFields {
        guard let problem = error as? Problem, let errors = FieldErrors(problem) else { throw error }
        var form: FormFields = self
        form.errors = errors
        return form
    }

    /// Browsers send each line break as CRLF, but count it as one character for `maxlength`.
    var withPlainLineBreaks: FormFields {
        var form: FormFields = self
        for (index, pair) in pairs.enumerated() where pair.value.utf8.contains(0x0D) {
            form.pairs[index].value = pair.value.replacingOccurrences(of: "\r\n", with: "\n")
        }
        return form
    }

    private static func decoded(_ bytes: Substring.UTF8View) throws -> String {
        guard let text = URLCoding.decodeField(Array(bytes)) else { throw invalidText }
        if CombiningMarks.exceed(in: text) { throw Problem.badRequest("A field has \(CombiningMarks.excess()).") }
        return text
    }
}
