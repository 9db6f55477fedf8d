import ApusObservability

/// The words of a search, compared as bytes without regard to the case of ASCII letters.
struct SearchWords: Sendable {
    private static let maximumWords = 16
    private static let maximumWordBytes = 256

    private let words: [[UInt8]]
    /// The files keep a key and its value apart.
    private let pieces: [[UInt8]]

    init(_ text: String) {
        words = text.split(whereSeparator: \.isWhitespace).prefix(Self.maximumWords).map {
            $0.utf8.prefix(Self.maximumWordBytes).map { $0 &- 65 < 26 ? $0 | 32 : $0 }
        }
        pieces = words.flatMap { $0.split(separator: UInt8(ascii: "=")) }.map(Array.init)
    }

    /// False if the record need not be decoded.
    func mayBe(in record: ArraySlice<UInt8>, or context: ArraySlice<UInt8>) -> Bool {
        pieces.allSatisfy { piece in
            record.withUnsafeBufferPointer { Self.has($0, piece) }
                || context.withUnsafeBufferPointer { Self.has($0, piece) }
        }
    }

    /// - Parameter resource: matches only words with `=`, or a search for `python` would find every record of a service.
    func areAll(
        in texts: @autoclosure () -> [String], attributes: @autoclosure () -> [TelemetryAttribute],
        resource: [TelemetryAttribute]
    ) -> Bool {
        guard !words.isEmpty else { return true }
        var text = (texts() + attributes().map { "\($0.key)=\($0.value)" }).joined(separator: " ")
        return words.allSatisfy { word in
            if text.withUTF8({ Self.has($0, word) }) { return true }
            guard word.contains(UInt8(ascii: "=")) else { return false }
            var pairs: String = resource.map { "\($0.key)=\($0.value)" }.joined(separator: " ")
            return pairs.withUTF8 { Self.has($0, word) }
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
