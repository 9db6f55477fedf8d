/// The choices that resolve what a product file leaves open.
public struct ImportSettings: Sendable {
    public static let maxFileBytes: Int = 64 << 20

    var decimalMark: DecimalMark?
    var ignoresCurrency: Bool
    /// Entries of the form `FIELD=HEADING`. The heading may be a column's number, or empty to import no such field.
    var columns: [String]
    /// The stock of new products for which the file has no quantity.
    var defaultStock: Int64?
    /// Whether, in a shop with several sites, the file's quantities are meant as this site's share of the stock.
    var setsLocalShare: Bool
    /// Whether messages name query parameters instead of flags.
    var isRequest: Bool

    public init(
        decimalMark: DecimalMark? = nil, ignoresCurrency: Bool = false, columns: [String] = [],
        defaultStock: Int64? = nil, setsLocalShare: Bool = false, isRequest: Bool = false
    ) {
        self.decimalMark = decimalMark
        self.ignoresCurrency = ignoresCurrency
        self.columns = columns
        self.defaultStock = defaultStock
        self.setsLocalShare = setsLocalShare
        self.isRequest = isRequest
    }

    /// Returns a setting as the user has to write it.
    func spelling(_ flag: String, _ value: String? = nil) -> String {
        if isRequest { return "the parameter \(flag.replacing("-", with: "_"))=\(value ?? "true")" }
        return "--\(flag)" + (value.map { " \($0)" } ?? "")
    }

    /// Returns the description of `error`, followed by the setting that resolves it.
    func explain(_ error: AmountParser.ParseError) -> String {
        switch error {
        case .ambiguous: "\(error); use \(spelling("decimal", "point")) or \(spelling("decimal", "comma"))"
        case .currency: "\(error); convert the prices, or use \(spelling("ignore-currency")) to take them as they are"
        case .invalid: "\(error)"
        }
    }
}
