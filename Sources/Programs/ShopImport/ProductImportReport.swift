import ApusCSV

/// The result of an import or of its dry run, for a response or a terminal.
public struct ProductImportReport: Codable, Sendable {
    private static let maxChanges: Int = 50
    private static let maxNoteLines: Int = 5

    /// False after a dry run.
    public let applied: Bool
    let format: String
    let encoding: String
    /// The heading of each field's column.
    let columns: [String: String]
    /// The headings of the other columns that have values.
    let ignored: [String]
    let notes: [String]
    public let added: Int
    public let changed: Int
    let unchanged: Int
    /// All differences of a dry run, and otherwise the first 50. Existing products come first, because they lose values.
    let changes: [String]

    init(_ file: ProductFile, encoding: String, differences: [ProductDifference], applied: Bool) {
        let layout = file.layout
        let new = differences.filter { $0.before == nil }
        let modified = differences.filter { $0.before != nil && $0.isChange }
        self.applied = applied
        self.encoding = encoding
        format = layout.format.rawValue
        columns = layout.columns.reduce(into: [:]) { $0[$1.key.rawValue] = layout.header[$1.value] }
        ignored = layout.headings.indices.filter { !layout.columns.values.contains($0) && layout.hasValues($0) }
            .map { layout.header[$0].isEmpty ? "column \($0 + 1)" : layout.header[$0] }
        notes = file.notes.map { text, lines in
            let first = lines.prefix(Self.maxNoteLines).map { "\($0)" }.joined(separator: ", ")
            let more = lines.count > Self.maxNoteLines ? " and \(lines.count - Self.maxNoteLines) more" : ""
            return "\(text) (\(lines.count == 1 ? "line" : "lines") \(first)\(more))."
        }.sorted()
        added = new.count
        changed = modified.count
        unchanged = differences.count - new.count - modified.count
        changes = (modified + new).prefix(applied ? Self.maxChanges : differences.count).map(\.summary)
    }

    public var text: String {
        let used = ImportField.allCases.compactMap { field in
            columns[field.rawValue].map { "\(field.rawValue) = \($0.excerpt)" }
        }
        var lines = ["Read a \(format) in \(encoding).", "Columns: " + used.joined(separator: ", ")]
        if !ignored.isEmpty { lines.append("Ignored columns: " + ignored.map(\.excerpt).joined(separator: ", ")) }
        lines += notes
        lines += changes
        if added + changed > changes.count { lines.append("… and \(added + changed - changes.count) more") }
        lines.append("\(added) new, \(changed) changed, \(unchanged) unchanged.")
        return lines.joined(separator: "\n")
    }
}
