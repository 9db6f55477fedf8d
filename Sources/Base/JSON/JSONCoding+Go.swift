/// Supplies the values that Go gives to members that are `null` or left out.
package protocol ZeroValues {
    static func zero<Value: Decodable>(_ type: Value.Type) throws -> Value
}

extension JSONCoding {
    /// Decodes by the rules of Go's `encoding/json`: names match in any case, unknown members are skipped, and
    /// `null` or missing ones are zero.
    ///
    /// - Throws: `JSONScanner.Malformed`, `DecodingError`, and the errors of the type itself.
    package static func decode<Value: Decodable>(_ type: Value.Type, fromGo text: [UInt8], zeros: any ZeroValues.Type)
        throws -> Value
    {
        try JSONReader.read(type, JSONTokens(text, zeros: zeros), 0, in: nil, at: .same, isStrict: false)
    }
}
