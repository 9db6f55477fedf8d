/// The words that cells of product files use for yes, no and errors.
enum ImportWords {
    static let yes: Set<Substring> = set("1 true yes y x ja wahr oui vrai si verdadero vero sim waar tak")
    static let no: Set<Substring> = set("0 false no n nein falsch non faux falso nao nee onwaar nie")
    static let listed: Set<Substring> = yes.union(
        set("active published publish enabled available visible online aktiv actif activo attivo actief"))
    static let withdrawn: Set<Substring> = set(
        """
        withdrawn draft archived unlisted private pending future hidden inactive disabled discontinued unavailable \
        offline deleted trash inaktiv entwurf gesperrt inactif brouillon inactivo borrador descatalogado
        """)
    /// WooCommerce writes -1 for a draft and 2 for a product that awaits review. Magento writes 2 for disabled.
    static let unlisted: Set<Substring> = no.union(withdrawn).union(["-1", "2"])
    static let inStock: Set<Substring> = set("instock unlimited backorder onbackorder preorder")
    static let soldOut: Set<Substring> = set(
        "outofstock soldout ausverkauft nichtvorratig epuise rupture rupturedestock agotado esaurito uitverkocht")
    /// The cells with which databases and scripts write a missing code.
    static let missing: Set<Substring> = set("- n/a null nan undefined \\n")

    /// The errors of Excel, Google Sheets and LibreOffice in the main European languages, without `#` and punctuation.
    private static let errors: Set<Substring> = set(
        """
        n/a nv n/d n/b i/t н/д saknas ref bezug rif verw adr ссылка value wert valeur valor valore waarde arg знач name \
        nom nombre nome naam nazwa имя num zahl getal liczba число div/0 deel/0 dziel/0 дел/0 null nul nulo nullo leeg \
        spill uberlauf calc field blocked error
        """)

    /// Returns a cell as the sets spell it: in lower case, without accents, separators and a final `.` or `.0`.
    static func word(_ cell: String) -> Substring {
        guard cell.utf8.count <= 30 else { return "…" }
        var word: Substring = cell.folded.filter { $0 != " " && $0 != "_" }[...]
        if word.first != "-" { word.removeAll { $0 == "-" } }
        if word.hasSuffix(".0") { word.removeLast() }
        if word.hasSuffix(".") { word.removeLast() }
        return word
    }

    /// Returns whether a spreadsheet wrote an error instead of a value, or `####` for a column that is too narrow.
    static func isError(_ cell: String) -> Bool {
        if cell.hasPrefix("Err:") { return Int(cell.dropFirst(4)) != nil }
        guard cell.utf8.first == UInt8(ascii: "#"), cell.utf8.count <= 300 else { return false }
        let name: String = cell.dropFirst().filter { !"¡¿!?".contains($0) }
        if name.allSatisfy({ $0 == "#" }) { return name.count >= 2 }
        return name == name.uppercased() && errors.contains(name.folded[...])
    }

    static func set(_ words: String) -> Set<Substring> { Set(words.split(separator: " ")) }
}
