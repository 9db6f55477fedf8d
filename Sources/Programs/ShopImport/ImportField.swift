/// The meaning of a column in a product file.
enum ImportField: String, CaseIterable, Sendable {
    case id, sku, name, description, summary, price, stock, status, published, orderable, withdrawn, currency
    case inStock = "in-stock"
    /// The stock at the time of our own export.
    case exportedStock = "exported-stock"
    /// The `ExportedValues` of our own export.
    case exported
    // The exports of other systems
    case handle, option1, option2, option3, option4, option5, option6, tracker, type, parent, visibility, surcharge
    case salePrice = "sale-price"
    case saleStart = "sale-start"
    case saleEnd = "sale-end"
    case onSale = "on-sale"
    // Magento
    case store, variants, members

    static let options: [ImportField] = [.option1, .option2, .option3, .option4, .option5, .option6]

    /// The usual headings as `ImportHeading.key` spells them. Those after a `|` count only if no better one is present.
    var headings: String {
        switch self {
        case .id: "id productid itemid artikelid produktid identifier identifiant | slug"
        case .sku:
            """
            sku variantsku productsku ugs artikelnummer artikelnr artnr artno articlenumber articleno itemnumber itemno \
            itemcode productcode productnumber productno partnumber partno produktnummer varenummer codearticle \
            codeproduit codicearticolo ordernumber артикул | reference ref referencia code codigo codice cod kod article
            """
        case .name:
            """
            name title productname producttitle itemname articlename bezeichnung artikelbezeichnung produktbezeichnung \
            artikelname produktname titel nom nomduproduit titre designation libelle nombre nombredelproducto titulo \
            nome nomeprodotto nomedoproduto titolo naam productnaam nazwa namn navn nimi nazev название имя posttitle \
            | product item produkt artikel produit producto articulo prodotto articolo produto
            """
        case .description:
            """
            descriptionlong \
            | description desc productdescription itemdescription longdescription body bodyhtml beschreibung \
            artikelbeschreibung produktbeschreibung descripcion descrizione descricao beschrijving omschrijving opis \
            beskrivning beskrivelse kuvaus popis описание postcontent | details text
            """
        case .summary:
            """
            summary shortdescription kurzbeschreibung descriptioncourte descripcioncorta brevedescrizione descricaocurta \
            kortebeschrijving korteomschrijving krotkiopis postexcerpt короткоеописание краткоеописание
            """
        case .price:
            """
            price variantprice regularprice productprice itemprice unitprice priceperunit priceeach retailprice listprice \
            sellingprice salesprice preis regularerpreis verkaufspreis einzelpreis stuckpreis bruttopreis nettopreis vk \
            vkpreis prix prixunitaire prixdevente tarif tarifregulier precio precionormal preciounitario preciodeventa \
            pvp prezzo prezzodilistino preco preconormal prijs reguliereprijs normaleprijs verkoopprijs cena pris \
            ordinariepris hinta цена базоваяцена
            """
        case .stock:
            """
            stock stockquantity stockqty stocklevel stockcount inventory inventoryquantity inventoryqty \
            variantinventoryqty quantity qty quantityinstock qtyinstock unitsinstock onhand qtyonhand quantityonhand \
            availablequantity bestand lagerbestand lagermenge quantite qte inventario existencias cantidad magazzino \
            giacenza quantita estoque quantidade voorraad stanmagazynowy ilosc остаток запасы количество \
            | available instock units count lager auflager menge anzahl stuckzahl verfugbar aantal antal varasto
            """
        case .status: "status statut estado stato productstatus poststatus"
        case .published:
            """
            published publishedononlinestore active visible enabled veroffentlicht aktiv publie actif publicado activo \
            pubblicato attivo gepubliceerd actief opublikowano publicerad опубликован productonline productvisible \
            isactive isvisible ispublished isenabled
            """
        case .orderable: "orderable availablefororder allowpurchases sellable"
        case .withdrawn: "withdrawn archived discontinued"
        case .currency: "currency currencycode wahrung devise moneda valuta moeda waluta"
        case .inStock:
            """
            instock? vorratig? enstock? existencias? eninventario? emestoque? opvoorraad? wmagazynie? вналичии? \
            isinstock stockstatus
            """
        case .exportedStock: "exportedstock"
        case .exported: "exported"
        case .handle: "handle urlhandle"
        case .tracker: "variantinventorytracker inventorytracker"
        case .type: "type typ tipo rodzaj тип | producttype taxproducttype"
        case .parent: "parent ubergeordnetesprodukt superior genitore ascendente hoofd nadrzedny | parentsku"
        case .salePrice:
            """
            saleprice angebotspreis tarifpromo preciorebajado prezzoinofferta precopromocional actieprijs \
            cenapromocyjna reapris акционнаяцена
            """
        case .saleStart:
            """
            datesalepricestarts salepricedatesfrom dateonsalefrom datumandemangebotspreisbeginnt datededebutdepromo \
            diaenqueempiezaelpreciorebajado
            """
        case .saleEnd:
            """
            datesalepriceends salepricedatesto dateonsaleto datumandemangebotspreisendet datedefindepromo \
            diaenqueterminaelpreciorebajado
            """
        // `ImportHeading` recognizes options by their words, and `ImportFormat` has the other headings.
        case .option1, .option2, .option3, .option4, .option5, .option6, .visibility, .surcharge, .onSale, .store,
            .variants, .members:
            ""
        }
    }
}
