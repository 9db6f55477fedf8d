import ApusObservability

extension HTML {
    /// Longer values get the full width of a list of pairs.
    private static let maxInlineBytes: Int = 200

    /// Returns all of `text`, with its line breaks and indentation.
    static func verbatim(_ text: String) -> HTML {
        text.utf8.count > maxInlineBytes || text.lineCount > 1 ? "<pre>\(text)</pre>" : "<code>\(text)</code>"
    }

    static func fields(_ fields: KeyValuePairs<String, String>, _ attributes: [TelemetryAttribute]) -> HTML {
        let own: [(String, HTML)] = fields.filter { !$0.value.isEmpty }.map { ($0.key, verbatim($0.value)) }
        let all: [(String, HTML)] = own + attributes.map { ($0.key, verbatim($0.value.description)) }
        return all.isEmpty ? "" : pairs(all)
    }

    static func resource(_ attributes: [TelemetryAttribute]) -> HTML {
        attributes.isEmpty ? "" : "<details><summary>Resource attributes</summary>\(fields([:], attributes))</details>"
    }
}

extension String {
    /// The lines, without trailing empty ones.
    var lines: [String] {
        var lines: [String] = utf8.split(separator: 0x0A, omittingEmptySubsequences: false).map {
            String(decoding: $0.last == 0x0D ? $0.dropLast() : $0, as: UTF8.self)
        }
        while lines.last?.isEmpty == true { lines.removeLast() }
        return lines
    }

    var lineCount: Int { utf8.split(separator: 0x0A).count }

    /// Returns a summary on one line: the first line, and for a Python traceback also the last, which names the exception.
    func headline(_ length: Int) -> String {
        let all: [String] = lines.filter { !$0.isEmpty }
        guard let first = all.first, let last = all.last, all.count > 1 else {
            return all.joined().shortened(to: length)
        }
        guard all.contains("Traceback (most recent call last):") else { return "\(first) …".shortened(to: length) }
        return "\(first.shortened(to: length / 2)) … \(last)".shortened(to: length)
    }
}
