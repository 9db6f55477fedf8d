import ApusText

extension String {
    /// Returns this string, or throws `DecodingError` if it has more than `limit` Unicode combining marks in a row.
    /// Comparing or hashing a string takes time quadratic in the length of such a run.
    func checkingMarks(limit: Int = CombiningMarks.maxRunInValue) throws -> String {
        guard CombiningMarks.exceed(limit, in: self) else { return self }
        throw DecodingError.invalid("the text has \(CombiningMarks.excess(over: limit)).")
    }
}

extension Dictionary {
    /// Throws `DecodingError` if `key` is a string with more than `CombiningMarks.maxRun` combining marks in a row.
    static func checkMarks(in key: Key) throws {
        guard Key.self == String.self else { return }
        _ = try unsafeBitCast(key, to: String.self).checkingMarks(limit: CombiningMarks.maxRun)
    }
}
