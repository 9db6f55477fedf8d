import ApusHTTP
import ApusPatterns

extension RoutingPath {
    private struct Form: Hashable {
        let bytes: [UInt8]
        let decodings: Int
    }

    /// How many times a path may be percent-decoded: once by a proxy, and once by the server behind it.
    private static let maxDecodings: Int = 2
    /// The memory limit for the paths that `allReadings` derives. Each path costs its length plus `readingOverhead`.
    static let maxReadingBytes: Int = 128 << 10
    private static let readingOverhead: Int = 256

    /// Returns every way in which a server could interpret the path `sent`, by applying normalization steps in any
    /// order. For example, a server that does not resolve `..` treats `/admin/../docs` as a path below `/admin`.
    ///
    /// - Throws: `ambiguousPath` if the derived paths exceed `maxReadingBytes`.
    static func allReadings(of sent: UnsafeRawBufferPointer) throws(RequestFault) -> [[UInt8]] {
        var forms: [Form] = [Form(bytes: Array(sent), decodings: 0)]
        var seen = Set(forms)
        var budget = maxReadingBytes
        var index = 0
        while index < forms.count {
            for form in successors(of: forms[index]) where seen.insert(form).inserted {
                budget -= form.bytes.count + readingOverhead
                guard budget >= 0 else { throw .ambiguousPath }
                forms.append(form)
            }
            index += 1
        }
        return forms.map { matchable($0.decodings == 0 ? decodedWithinSegments($0.bytes) : $0.bytes) }
    }

    private static func successors(of form: Form) -> [Form] {
        let path = form.bytes
        let steps: [[UInt8]] = [
            merged(path), withSlashes(path), withoutParameters(path), PathReadings.resolved(segments(path)),
            form.decodings == 0 ? PathReadings.decoded(path) { $0 == dot } : path,
            Array(path.prefix { $0 != 0 && $0 != UInt8(ascii: "?") && $0 != UInt8(ascii: "#") }),
            path.filter { $0 >= ASCII.space },
        ]
        var forms = steps.map { Form(bytes: $0, decodings: form.decodings) }
        let decoded = PathReadings.decoded(path)
        if form.decodings < maxDecodings, decoded != path {
            forms.append(Form(bytes: decoded, decodings: form.decodings + 1))
        }
        return forms
    }
}
