import ApusText

/// The name of a column, independent of its case, accents, punctuation and unit.
struct ImportHeading {
    /// The rank of a meaning that the file's format dictates. Lower ranks win.
    static let certain: Int = -1

    private static let meanings: [Substring: (field: ImportField, rank: Int)] = ImportField.allCases.reduce(into: [:]) {
        for (rank, keys) in $1.headings.split(separator: "|").enumerated() {
            for key in keys.split(separator: " ") { $0[key] = ($1, rank) }
        }
    }
    private static let qualifiers: Set<String> = ["in", "en", "new", "neu"]
    /// Words that are ignored only beside a price. Elsewhere they change the meaning, as in "Tax status" or "VAT ID".
    private static let priceQualifiers: Set<Substring> = ImportWords.set(
        "cent cents net gross netto brutto incl excl inkl exkl included excluded vat tax mwst ht ttc")
    private static let optionWords: [String] = ["option", "attribut", "attribuut", "atribut", "atrybut", "eigenschap"]
    private static let valueWords: [String] = ["value", "valeur", "valor", "wert", "waarde", "wartosc", "choices"]

    /// The words and currency signs in lower case and without accents.
    let words: [String]
    /// The words before any bracket.
    let name: [String]
    /// The words before any bracket, joined.
    let key: String
    var meaning: (field: ImportField, rank: Int)?
    /// Whether the file's format is known to make the column harmless to ignore.
    var isIrrelevant: Bool = false

    init(_ text: String) {
        let text = String(text.prefix(100)).plainCode
        name = Self.words(in: String(text.prefix { $0 != "(" && $0 != "[" }))
        let bare: [String] = name.filter { !Self.qualifiers.contains($0) }
        let amount: String = bare.filter { !Self.priceQualifiers.contains($0[...]) && !AmountParser.isCurrency($0) }
            .joined()
        words = Self.words(in: text)
        key = name.joined()
        var keys: [String] = [text.hasSuffix("?") ? key + "?" : key, key, bare.joined()]
        if [.price, .salePrice].contains(Self.meanings[amount[...]]?.field) { keys.append(amount) }
        // Shopify's metafields have arbitrary labels, such as "Title (product.metafields.custom.title)".
        guard !words.contains("metafields") else { return }
        meaning = keys.compactMap { Self.meanings[$0[...]] }.first ?? Self.option(words.joined()).map { ($0, 0) }
    }

    /// Recognizes "Option1 Value", "Valeur(s) de l'attribut 1" and Wix's "productOptionDescription1".
    private static func option(_ text: String) -> ImportField? {
        guard let number = Int(text.filter(\.isNumber)), (1...ImportField.options.count).contains(number),
            optionWords.contains(where: { text.contains($0) }), !text.hasPrefix("meta"),
            valueWords.contains(where: { text.contains($0) }) || text.hasPrefix("productoptiondescription")
        else { return nil }
        return ImportField.options[number - 1]
    }

    private static func words(in text: String) -> [String] {
        let text = text.folded
        return text.split { !$0.isLetter && !$0.isNumber }.map(String.init)
            + text.filter(\.isCurrencySymbol).map(String.init)
    }
}
