import ApusText

/// Encodes responses and stream messages. Their dates keep the whole fraction, or have exactly three digits for clients
/// that accept only one form.
package enum ResponseJSON {
    @TaskLocal package static var hasMillisecondDates: Bool = false

    /// - Throws: `EncodingError`.
    package static func encode(_ value: some Encodable) throws -> [UInt8] {
        try JSONCoding.encodeQuickly(value, dates: hasMillisecondDates ? .milliseconds : .exact)
    }
}
