public import ApusCSV

/// The mistakes of a file, and the questions that the user must answer with `ImportSettings`.
public struct ImportError: Error, CustomStringConvertible {
    static let maxMistakes: Int = 20

    var mistakes: [String]

    public var description: String {
        let more: [String] = mistakes.count > Self.maxMistakes ? ["… and more"] : []
        return (["Nothing was imported:"] + mistakes.prefix(Self.maxMistakes) + more).joined(separator: "\n  ")
    }
}

extension ImportError {
    /// Describes a file that is not valid CSV.
    public init(_ error: CSVError) { self.init(mistakes: [error.description]) }

    init(line: Int, _ mistake: String) { self.init(mistakes: ["line \(line): \(mistake)"]) }
}

extension String {
    /// The first 60 characters in quotes, with control characters replaced, for messages and terminals.
    public var excerpt: String {
        let start = unicodeScalars.prefix(60)
        let shown: [Unicode.Scalar] = start.map {
            $0 == "\n"
                ? "↵" : $0.properties.generalCategory == .control || $0.properties.isBidiControl ? "\u{FFFD}" : $0
        }
        return "\"\(String(UnicodeScalarView(shown)))\(start.endIndex < endIndex ? "…" : "")\""
    }
}
