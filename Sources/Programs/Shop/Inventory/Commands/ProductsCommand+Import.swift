import ApusApp
import ApusCSV
import ApusShopImport
import ApusText
public import ArgumentParser
import Foundation

extension DecimalMark: @retroactive ExpressibleByArgument {}

extension ProductsCommand {
    struct Import: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Add and update products from a CSV file.",
            discussion: """
                Reads CSV as spreadsheets save it and as other shop systems export it. The columns are id, name, \
                description, price, stock and status, or their usual synonyms. A new product needs a name and a price. \
                Empty cells, missing columns, products that are not in the file, and cells of `shop products \
                export` that you did not edit change nothing. If another column could change a price, the stock or \
                whether a product is sold, the command stops and names the flag that decides it.

                The command shows the changes and applies all of them, or none if the file has a mistake. On a terminal \
                it asks first.
                """)

        @Argument(help: "The CSV file, or - for standard input.") var file: String
        @Flag(help: "Only show what would change.") var dryRun: Bool = false
        @Flag(name: .shortAndLong, help: "Apply the changes without asking.") var yes: Bool = false
        @Option(help: "The decimal mark in numbers such as 1,234, if the file does not show it.")
        var decimal: DecimalMark?
        @Option(help: "The encoding of the file, such as windows-1252.", transform: TextEncoding.named)
        var encoding: TextEncoding = .utf8
        @Flag(help: "Take prices in another currency as EUR, without converting them.") var ignoreCurrency: Bool = false
        @Option(
            help: ArgumentHelp(
                "The column of a field, by heading or by number from 1; may be repeated.",
                discussion: "For example, --column price=Gross. With --column stock= the stock is not imported.",
                valueName: "field=heading"))
        var column: [String] = []
        @Option(help: ArgumentHelp("The stock of new products without a quantity. Default: 0.", valueName: "units"))
        var defaultStock: Int64?
        @Flag(help: "With several sites, set this site's share of the stock of existing products.")
        var localShare: Bool = false
        @OptionGroup var source: DataOptions

        func run() async throws {
            let settings = ImportSettings(
                decimalMark: decimal, ignoresCurrency: ignoreCurrency, columns: column, defaultStock: defaultStock,
                setsLocalShare: localShare)
            let asks = !yes && file != "-" && isatty(STDIN_FILENO) == 1 && isatty(STDERR_FILENO) == 1
            let csv = try CSVFile(path: file, encoding: encoding, maxBytes: ImportSettings.maxFileBytes)
            try await source.withCatalog(ifMissing: dryRun ? .simulate : .create) { editor in
                let products = try await editor.read(csv, settings: settings)
                var report = try await editor.apply(file: products, dryRun: dryRun || asks)
                StandardStream.output.print(report.text)
                if asks, !dryRun, report.added + report.changed > 0 {
                    StandardStream.error.print("Apply these changes? [y/N] ", terminator: "")
                    guard ["y", "yes"].contains(readLine()?.trimmed.lowercased()) else {
                        throw AppError("cancelled; nothing was changed")
                    }
                    report = try await editor.apply(file: products, dryRun: false)
                }
                let hasChanged = report.applied && report.added + report.changed > 0
                StandardStream.output.print(hasChanged ? "The changes were applied." : "Nothing was changed.")
            }
        }
    }
}
