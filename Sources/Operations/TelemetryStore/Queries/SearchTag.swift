import ApusObservability

struct SearchTag: Sendable {
    /// A longer tag matches only attributes, which bounds the work for each byte of a text.
    private static let maxWrittenBytes: Int = 256

    let key: String
    /// Nil matches every value.
    let value: String?
    /// The tag as it was typed.
    private let written: [UInt8]

    /// Consumes the first word of `text` if that is a tag. Between quotes, `\"` is a quote and `\\` a backslash.
    init?(takenFrom text: inout Substring) {
        let name: Substring = text.prefix { $0 != "=" && !$0.isWhitespace }
        var rest: Substring = text[name.endIndex...]
        guard !name.isEmpty, rest.popFirst() == "=" else { return nil }
        if rest.first == "\"" {
            var quoted: String = ""
            rest.removeFirst()
            while let next = rest.popFirst(), next != "\"" {
                quoted.append(next == "\\" && (rest.first == "\"" || rest.first == "\\") ? rest.removeFirst() : next)
            }
            value = quoted
        } else {
            let word: Substring = rest.prefix { !$0.isWhitespace }
            rest = rest[word.endIndex...]
            value = word.isEmpty ? nil : String(word)
        }
        key = String(name)
        written = Array(text[..<rest.startIndex].utf8)
        text = rest
    }

    func isAmong(_ attributes: [TelemetryAttribute]) -> Bool {
        attributes.contains { attribute in
            attribute.key.utf8.elementsEqual(key.utf8)
                && value?.utf8.elementsEqual(attribute.value.description.utf8) ?? true
        }
    }

    /// Returns whether a text, such as a log message or a URL, has the tag, and not as part of a longer key or value.
    func isWritten(in text: UnsafeBufferPointer<UInt8>) -> Bool {
        func isInWord(_ index: Int) -> Bool {
            guard text.indices.contains(index) else { return false }
            let byte: UInt8 = text[index]
            return (byte | 32) &- 97 < 26 || byte &- 48 < 10 || byte >= 128 || "-_".utf8.contains(byte)
        }
        // A dot joins words, but it also ends a sentence.
        func continues(at index: Int, by step: Int) -> Bool {
            isInWord(index) || (isInWord(index + step) && text[index] == UInt8(ascii: "."))
        }
        guard written.count <= min(Self.maxWrittenBytes, text.count) else { return false }
        return (0...text.count - written.count).contains { start in
            text[start] == written[0] && text[start...].starts(with: written) && !continues(at: start - 1, by: -1)
                && (value == nil || !continues(at: start + written.count, by: 1))
        }
    }
}
