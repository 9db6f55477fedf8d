import Foundation

struct TopicReport: Sendable {
    private let value: any Encodable & Sendable
    let text: String

    init(_ value: some Encodable & Sendable, text: String) { (self.value, self.text) = (value, text) }

    init<Row: Encodable & Sendable>(_ rows: [Row], titles: [String], cells: (Row) -> [String]) {
        self.init(rows, text: String(CtlTable(titles: titles, rows: rows.map(cells)).text.dropLast()))
    }

    var json: String {
        get throws {
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
            encoder.keyEncodingStrategy = .convertToSnakeCase
            return String(decoding: try encoder.encode(value), as: UTF8.self)
        }
    }
}
