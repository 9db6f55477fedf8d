import ApusPrimitives
import ApusText

/// The checksums of a product's values at the time of an export, by which an import can tell an edited cell from an outdated one.
///
/// A second copy of each value would not do, because "replace all" in a spreadsheet changes both. For the same reason, and so that
/// no spreadsheet takes them for a number, the checksums are written with the letters a to p.
struct ExportedValues {
    /// The number of characters in `text`.
    static let length: Int = 44
    private static let fields: [ImportField] = [.name, .description, .price, .status]

    private let checksums: [String]
    /// The cell of the column `exported`: the checksums, and one of them and the product's ID.
    let text: String

    init(_ product: CatalogProduct) {
        let values: [String] = [
            product.name, product.description, "\(product.price.minorUnits)", "\(product.isWithdrawn)",
        ]
        self.init(values.map(Self.checksum), id: product.id)
    }

    /// Returns nil if the cell was changed, or belongs to another product.
    init?(_ cell: String, id: String) {
        let parts: [Substring] = cell.split(separator: "-", maxSplits: Self.fields.count)
        self.init(parts.dropLast().map(String.init), id: id)
        guard checksums.count == Self.fields.count, text == cell else { return nil }
    }

    private init(_ checksums: [String], id: String) {
        self.checksums = checksums
        text = (checksums + [Self.checksum(checksums.joined() + id)]).joined(separator: "-")
    }

    /// Returns whether the export had `value`: a text, a price in cents, or whether the product was withdrawn.
    func has(_ value: String, as field: ImportField) -> Bool {
        Self.fields.firstIndex(of: field).map { checksums[$0] } == Self.checksum(value)
    }

    func differs(from other: ExportedValues, in field: ImportField) -> Bool {
        Self.fields.firstIndex(of: field).map { checksums[$0] != other.checksums[$0] } ?? false
    }

    /// Ignores what a spreadsheet changes by itself: the form of line breaks, and white space at the ends.
    private static func checksum(_ value: String) -> String {
        var crc = CRC32C()
        crc.update(value.trimmed.utf8.filter { $0 != UInt8(ascii: "\r") })
        return String(decoding: (0..<8).map { UInt8(ascii: "a") + UInt8(crc.value >> (4 * $0) & 15) }, as: UTF8.self)
    }
}
