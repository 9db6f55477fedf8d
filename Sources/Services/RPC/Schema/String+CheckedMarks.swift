import ApusText

extension String {
    /// Returns this decoded text, unless comparing or hashing it would take quadratic time.
    ///
    /// - Throws: `DecodingError`.
    func checkingMarks(limit: Int = CombiningMarks.maxRunInValue) throws -> String {
        guard CombiningMarks.exceed(limit, in: self) else { return self }
        throw DecodingError.invalid("the text has \(CombiningMarks.excess(over: limit)).")
    }
}

extension Dictionary {
    /// Applies the limit for keys to a decoded key that is text.
    ///
    /// - Throws: `DecodingError`.
    static func checkMarks(in key: Key) throws {
        guard Key.self == String.self else { return }
        _ = try unsafeBitCast(key, to: String.self).checkingMarks(limit: CombiningMarks.maxRun)
    }
}
