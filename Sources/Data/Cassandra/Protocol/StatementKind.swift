/// The kind of a statement, which decides how to send it safely. It comes from the words outside quotes and comments.
enum StatementKind: Hashable, Sendable {
    case read
    /// A lightweight transaction.
    case conditional
    /// `USE`.
    case choiceOfKeyspace
    case other

    init(_ text: String) {
        var rest = Array(text.utf8)[...]
        switch Self.nextWord(in: &rest) {
        case "select": self = .read
        case "use": self = .choiceOfKeyspace
        case "insert", "update", "delete", "begin":
            self = .other
            while let word = Self.nextWord(in: &rest) {
                if word == "if" { self = .conditional }
            }
        default: self = .other
        }
    }

    /// The delimiters of quotes and comments. A doubled quote reads as two adjacent texts, which is harmless.
    private static let skipped = [("'", "'"), ("\"", "\""), ("$$", "$$"), ("--", "\n"), ("//", "\n"), ("/*", "*/")].map
    {
        (opening: Array($0.utf8), end: Array($1.utf8))
    }

    private static func nextWord(in rest: inout ArraySlice<UInt8>) -> String? {
        while let first = rest.first {
            let word = rest.prefix(while: isOfWord)
            if !word.isEmpty {
                rest.removeFirst(word.count)
                return String(decoding: word, as: UTF8.self).lowercased()
            }
            guard let skip = skipped.first(where: { $0.opening[0] == first && rest.starts(with: $0.opening) }) else {
                rest.removeFirst()
                continue
            }
            rest.removeFirst(skip.opening.count)
            while !rest.isEmpty, !rest.starts(with: skip.end) { rest.removeFirst() }
            rest = rest.dropFirst(skip.end.count)
        }
        return nil
    }

    private static func isOfWord(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "a"..."z", "A"..."Z", "0"..."9", "_": true
        default: false
        }
    }
}
