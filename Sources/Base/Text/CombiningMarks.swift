/// Bounds the runs of combining marks in untrusted text.
///
/// Normalization sorts each run of marks in quadratic time, and Swift normalizes whenever it compares, hashes, splits or
/// searches a `String`. A parser therefore checks its text here before anything else is done with it.
package enum CombiningMarks {
    /// The longest run in keys, header fields, markup and configuration. No language needs more than 30 (UAX 15).
    package static let maxRun = 128
    /// The longest run in the values of a request: as many marks as fit into a password or a name.
    package static let maxRunInValue = maxUncheckedBytes / minMarkBytes
    /// The size up to which text is normalized as it is, whatever it contains.
    static let maxUncheckedBytes = 8192
    private static let minMarkBytes = 2
    /// The combining grapheme joiner, which is invisible and ends a run.
    private static let separator: Unicode.Scalar = "\u{34F}"

    /// The end of an error message about text that exceeds `limit`.
    package static func excess(over limit: Int = maxRun) -> String { "more than \(limit) combining marks in a row" }

    package static func exceed(_ limit: Int = maxRun, in text: String) -> Bool {
        guard text.utf8.count > limit * minMarkBytes else { return false }
        var text = text
        return text.withUTF8 { exceed(limit, in: UnsafeRawBufferPointer($0)) }
    }

    package static func exceed(_ limit: Int = maxRun, in bytes: UnsafeRawBufferPointer) -> Bool {
        // Such a run covers one of the sampled bytes, so ASCII is passed over almost unread.
        let step = limit * minMarkBytes
        guard stride(from: step, to: bytes.count, by: step).contains(where: { bytes[$0] >= 0x80 }) else { return false }
        var run = 0
        for scalar in String(decoding: bytes, as: UTF8.self).unicodeScalars {
            run = isMark(scalar) ? run + 1 : 0
            if run > limit { return true }
        }
        return false
    }

    /// Returns `text` with its runs split after every `maxRun` marks, as in the Stream-Safe Text Format of UAX 15.
    package static func bounded(_ text: String) -> String {
        guard exceed(in: text) else { return text }
        var (result, run) = ("", 0)
        for scalar in text.unicodeScalars {
            run = isMark(scalar) ? run + 1 : 0
            if run > maxRun {
                result.unicodeScalars.append(separator)
                run = 1
            }
            result.unicodeScalars.append(scalar)
        }
        return result
    }

    private static func isMark(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.value {
        case ..<0x300: false
        // Tibetan vowel signs and half-width voicing marks, which decompose into marks.
        case 0x0F73, 0x0F75, 0x0F81, 0xFF9E, 0xFF9F: true
        default: scalar.properties.canonicalCombiningClass != .notReordered
        }
    }
}
