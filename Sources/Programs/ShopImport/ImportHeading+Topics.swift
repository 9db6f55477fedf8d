// The topic of a heading that names no field. A match only leads to a question, so the lists may be generous.
extension ImportHeading {
    private static let taxWords: String = "tax taxe vat mwst ust steuer tva iva btw moms gst"

    /// Whether the heading is about some selling price.
    var mentionsPrice: Bool {
        meaning?.field == .price || meaning?.field == .salePrice
            || mentions("price preis prix precio prezzo preco prijs tarif cena pris hinta цена pvp vk")
    }

    /// Whether an amount under this heading is not what a buyer pays for the product.
    ///
    /// "EK-Preis" is the cost, but Shopware's "price_EK" is the price for end customers.
    var isOtherAmount: Bool {
        mentions(
            """
            cost costs costprice kosten costo coste cout purchase einkauf achat compra inkoop supplier wholesale \
            margin marge profit compare strikethrough streich pseudo old alter ancien msrp rrp uvp map minimal \
            shipping versand wrapping weight gewicht poids peso tariff grundpreis group id type view qty quantit
            """) && meaning?.field != .price || name.first == "ek"
    }

    /// Whether the heading names the value of the whole stock.
    var isSum: Bool { mentions("total value wert lagerwert summe gesamt valeur valor revenue umsatz") }

    var isDiscount: Bool {
        mentions(
            """
            discount rabatt nachlass remise reduction descuento desconto sconto korting promo aktion angebot offer \
            oferta special sale surcharge aufpreis zuschlag supplement markup
            """)
    }

    var isGross: Bool {
        !isNet && (mentions("gross brutto ttc") || mentionsTax && mentions("incl inkl inc inclu with mit con"))
    }

    var isNet: Bool {
        mentions("net netto ht") || mentionsTax && mentions("excl exkl ex exclu without zzgl ohne hors sin")
    }

    var mentionsTax: Bool { mentions(Self.taxWords) }

    /// Whether the heading names a rate or an amount of tax, and not its class or code.
    var isTax: Bool {
        mentionsTax
            && name.allSatisfy { word in
                word.first?.isLetter != true
                    || Self.matches(
                        word, Self.taxWords + " rate satz taux tipo amount betrag montant percent de in eur")
            }
    }

    /// Whether the heading is about units in stock, and not about a limit, a setting or the size of a package.
    var mentionsStock: Bool {
        if meaning?.field == .exportedStock { return false }
        return meaning?.field == .stock
            || mentions(
                """
                stock qty quantit inventor bestand lagermenge qte cantidad existencia giacenza estoque voorraad onhand \
                reserved reserviert
                """)
                && !mentions(
                    """
                    min minim mindest max maxim low melde alert alerte threshold seuil faible bajo reorder safety order \
                    increment step config notify decimal manage track status location lagerort id code date value wert \
                    valeur net pack package per unit box
                    """)
    }

    /// `orderable` if the heading says that a product is sold, `withdrawn` if it says the opposite, and otherwise nil.
    var switchField: ImportField? {
        if ImportWords.soldOut.contains(key[...]) { return .withdrawn }
        let subject: [String] = name.filter {
            !Self.matches($0, "is product item article artikel produit for on in im zum en a la to the order catalog")
        }
        let on: String = """
            activ actif aktiv attivo enabled publish visib sichtbar online ligne availab disponib verfugbar lieferbar \
            sell sellable saleable salable purchasable purchaseable bestellbar verkauf listed live show display \
            anzeigen sale vente venta status shop webshop store web website
            """
        let off: String = """
            not hide hidden invisible unsichtbar unpublish \
            inactiv inactif inaktiv disabled delete draft blocked locked gesperrt ausgeblendet \
            geloscht masque supprime oculto offline retired obsolete eol auslauf discontinued unavailable unorderable
            """
        guard !subject.isEmpty, !mentionsPrice, subject.allSatisfy({ Self.matches($0, on + " " + off) }) else {
            return nil
        }
        return subject.contains { Self.matches($0, off) } ? .withdrawn : .orderable
    }

    private func mentions(_ terms: String) -> Bool { words.contains { Self.matches($0, terms) } }

    /// A term of five letters or more also matches a part of a word, as in "Bruttopreis".
    private static func matches(_ word: String, _ terms: String) -> Bool {
        terms.utf8.split(separator: UInt8(ascii: " ")).contains { term in
            term.count >= 5 ? word.utf8.firstRange(of: term) != nil : word.utf8.elementsEqual(term)
        }
    }
}
