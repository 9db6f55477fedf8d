import ApusText

extension String {
    /// Returns this string, or throws if it has so many combining marks in a row that comparisons take quadratic time.
    ///
    /// - Throws: `DecodingError`.
    func checkingMarks(limit: Int = CombiningMarks.maxRunInValue) throws -> String {
        guard CombiningMarks.exceed(limit, in: self) else { return self }
        throw DecodingError.invalid("the text has \(CombiningMarks.excess(over: limit)).")
    }
}

extension Dictionary {
    /// Throws if a decoded dictionary key is a string with more than `CombiningMarks.maxRun` combining marks in a row.
    ///
    /// - Throws: `DecodingError`.
    static func checkMarks(in key: Key) throws {
        guard Key.self == String.self else { return }
        _ = try unsafeBitCast(key, to: String.self).checkingMarks(limit: CombiningMarks.maxRun)
    }
}
