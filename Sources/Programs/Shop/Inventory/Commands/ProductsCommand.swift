import ApusShopImport
import ApusText
import ArgumentParser
import Foundation

struct ProductsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "products", abstract: "List, change, import and export the products.",
        discussion: "These commands work on the shop's data, whether the shop is running or not.",
        subcommands: [List.self, Add.self, Change.self, Withdraw.self, Stock.self, Import.self, Export.self],
        defaultSubcommand: List.self)

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "List the products, including withdrawn ones.")

        @Option(help: ArgumentHelp("List only the products that match.", valueName: "text")) var search: String?
        @OptionGroup var source: DataOptions

        func run() async throws {
            var rows: [[String]] = [["PRODUCT", "PRICE", "AVAILABLE", "RESERVED", "SOLD", "STATUS"]]
            try await source.withCatalog { editor in
                try await editor.forEachPage(search: search) { products in
                    rows += products.map {
                        [
                            "\($0.id) \($0.name.excerpt)", $0.price.text(in: $0.currency), "\($0.available)",
                            "\($0.reserved)", "\($0.sold)", $0.statusText,
                        ]
                    }
                }
            }
            StandardStream.output.print(TextTable.text(rows), terminator: "")
        }
    }

    struct Export: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Print all products as CSV, which `shop products import` reads.")

        @OptionGroup var source: DataOptions

        func run() async throws {
            try await source.withCatalog { editor in
                // Excel needs the byte-order mark to recognize UTF-8.
                try write(["\u{FEFF}" + CatalogProduct.csvHeader])
                try await editor.forEachPage { try write($0.map(\.csvLine)) }
            }
        }

        /// Unlike `print`, this fails when the disk is full.
        private func write(_ lines: [String]) throws {
            try FileHandle.standardOutput.write(contentsOf: Data(lines.map { $0 + "\r\n" }.joined().utf8))
        }
    }
}
