/// Replacements with the templates of Go's `regexp`: `$1`, `${1}`, `$name`, and `$$` for a dollar.
extension LinearRegex {
    /// `template` with the groups filled in; nil unless the whole text matches.
    package func expanding(_ template: String, ifMatches text: String) -> String? {
        let bytes = Array(text.utf8)
        return slots(in: bytes, from: 0, isWhole: true).map {
            String(decoding: expand(template, in: bytes, slots: $0), as: UTF8.self)
        }
    }

    /// Replaces every match. Nil if there are more than `maxReplacements`.
    package func replacing(in text: String, expanding template: String) -> String? {
        let bytes = Array(text.utf8)
        return replacing(in: bytes) { expand(template, in: bytes, slots: $0) }
            .map { String(decoding: $0, as: UTF8.self) }
    }

    package func isFound(in text: String) -> Bool { slots(in: Array(text.utf8), from: 0, isWhole: false) != nil }

    /// The limit on an expansion. It exceeds what any caller accepts, so callers reject a truncated result.
    private static let maxExpandedBytes = 1 << 20

    private func expand(_ template: String, in text: [UInt8], slots: [Int]) -> [UInt8] {
        var (rest, result) = (Array(template.utf8)[...], [UInt8]())
        while result.count <= Self.maxExpandedBytes, let byte = rest.popFirst() {
            let braces = rest.first == UInt8(ascii: "{") ? 1 : 0
            let name = byte == 0x24 ? rest.dropFirst(braces).prefix { ScalarSet.word.contains(UInt32($0)) } : []
            guard !name.isEmpty, braces == 0 || rest.dropFirst(name.count + 1).first == UInt8(ascii: "}") else {
                if byte == 0x24, rest.first == 0x24 { rest.removeFirst() }
                result.append(byte)
                continue
            }
            rest.removeFirst(name.count + 2 * braces)
            let word = String(decoding: name, as: UTF8.self)
            guard let group = Int(word) ?? names[word], group < slots.count / 2, slots[2 * group] >= 0,
                slots[2 * group] < slots[2 * group + 1]
            else { continue }
            result += text[slots[2 * group]..<slots[2 * group + 1]]
        }
        return result
    }
}
