import ApusObservability

/// The words of a search. A `key=value` is compared exactly, as a tag in Jaeger. Any other word may be part of a text,
/// without regard to the case of ASCII letters.
struct SearchWords: Sendable {
    private static let maximumWords = 16
    private static let maximumWordBytes = 256

    private let words: [[UInt8]]
    private let tags: [SearchTag]
    /// The search terms split at `=`, because the files store a key and its value separately.
    private let fragments: [[UInt8]]

    init(_ text: String) {
        func folded(_ word: some StringProtocol) -> [UInt8] {
            word.utf8.prefix(Self.maximumWordBytes).map { $0 &- 65 < 26 ? $0 | 32 : $0 }
        }
        var (words, tags): ([[UInt8]], [SearchTag]) = ([], [])
        var rest: Substring = text.drop(while: \.isWhitespace)
        while !rest.isEmpty, words.count + tags.count < Self.maximumWords {
            if let tag = SearchTag(takenFrom: &rest) {
                tags.append(tag)
            } else {
                let word: Substring = rest.prefix { !$0.isWhitespace }
                words.append(folded(word))
                rest = rest[word.endIndex...]
            }
            rest = rest.drop(while: \.isWhitespace)
        }
        self.words = words
        self.tags = tags
        let all: [[UInt8]] = words + tags.flatMap { [folded($0.key), folded($0.value ?? "")] }
        fragments = all.flatMap { $0.split(separator: UInt8(ascii: "=")) }.map(Array.init)
    }

    /// A prefilter on the encoded bytes. False means that the record cannot match.
    func mayBe(in record: ArraySlice<UInt8>, or context: ArraySlice<UInt8>) -> Bool {
        fragments.allSatisfy { fragment in
            record.withUnsafeBufferPointer { Self.has($0, fragment) }
                || context.withUnsafeBufferPointer { Self.has($0, fragment) }
        }
    }

    /// - Parameter resource: matches only tags, or a search for `python` would find every record of a service.
    func areAll(
        in texts: @autoclosure () -> [String], attributes: @autoclosure () -> [TelemetryAttribute],
        resource: [TelemetryAttribute]
    ) -> Bool {
        guard !words.isEmpty || !tags.isEmpty else { return true }
        let attributes: [TelemetryAttribute] = attributes()
        var text: String = (texts() + attributes.flatMap { [$0.key, $0.value.description] }).joined(separator: " ")
        return text.withUTF8 { text in
            words.allSatisfy { Self.has(text, $0) }
                && tags.allSatisfy { $0.isAmong(attributes) || $0.isAmong(resource) || $0.isWritten(in: text) }
        }
    }

    private static func has(_ text: UnsafeBufferPointer<UInt8>, _ word: [UInt8]) -> Bool {
        let count = word.count
        var (start, matched) = (0, 0)
        while start + count <= text.count {
            let byte = text[start + matched]
            if (byte &- 65 < 26 ? byte | 32 : byte) == word[matched] {
                matched += 1
                if matched == count { return true }
            } else {
                (start, matched) = (start + 1, 0)
            }
        }
        return false
    }
}
