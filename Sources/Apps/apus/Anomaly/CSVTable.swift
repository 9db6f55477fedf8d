import ApusText
import ArgumentParser

/// The rows of a CSV file (RFC 4180) with any usual separator, without empty rows and `#` comments.
struct CSVTable {
    struct Row {
        /// From 1.
        let line: Int
        var cells: [String]

        subscript(column: Int) -> String { column < cells.count ? cells[column] : "" }
    }

    /// In the order in which they are preferred: a comma may also be a decimal mark.
    private static let separators: [Character] = ["\t", ";", "|", ","]
    private static let sampledLines = 200

    let separator: Character
    private(set) var rows: [Row] = []

    /// - Throws: `ValidationError` for a quote that is not closed.
    init(_ text: String) throws {
        if CombiningMarks.exceed(in: text) { throw ValidationError("the text has \(CombiningMarks.excess())") }
        let sample = text.split(maxSplits: Self.sampledLines, whereSeparator: \.isNewline).prefix(Self.sampledLines)
        let lines = sample.filter { !$0.hasPrefix("#") }
        // What is outside quotes is every other piece.
        let bare = lines.map {
            $0.split(separator: "\"", omittingEmptySubsequences: false).enumerated()
                .flatMap { $0.offset % 2 == 0 ? $0.element : "" }
        }
        separator = Self.separators.first { mark in 2 * bare.count { $0.contains(mark) } > bare.count } ?? ";"

        var (row, cell, line) = (Row(line: 1, cells: []), "", 1)
        var (isQuoted, wasQuoted, isComment) = (false, false, false)
        for character in text + "\n" {
            if character.isNewline { line += 1 }
            if isComment {
                (isComment, row) = (!character.isNewline, Row(line: line, cells: []))
            } else if character == "\"",
                isQuoted || wasQuoted || cell.unicodeScalars.reversed().allSatisfy(\.properties.isWhitespace)
            {
                if wasQuoted { cell.append(character) }
                (isQuoted, wasQuoted) = (!isQuoted, isQuoted)
            } else if isQuoted {
                cell.append(character)
            } else if character == separator || character.isNewline {
                row.cells.append(cell.plainCode)
                (cell, wasQuoted) = ("", false)
                guard character.isNewline else { continue }
                if row.cells.contains(where: { !$0.isEmpty }) { rows.append(row) }
                row = Row(line: line, cells: [])
            } else {
                cell.append(character)
                wasQuoted = false
                if row.cells.isEmpty, cell == "# " { (isComment, cell) = (true, "") }
            }
        }
        guard !isQuoted else { throw ValidationError("line \(row.line) opens a quote that is never closed") }
    }
}
