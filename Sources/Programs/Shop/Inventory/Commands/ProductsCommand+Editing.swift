import ApusApp
import ApusShopImport
import ArgumentParser

extension ProductsCommand {
    struct Target: ParsableArguments {
        @Argument(help: "The product's ID, such as blue-mug.") var id: String
        @OptionGroup var source: DataOptions

        func apply(isNew: Bool = false, _ edit: (inout ProductChange) -> Void) async throws {
            guard let id = ProductID.derived(from: id) else { throw ValidationError("The ID is empty.") }
            var change = ProductChange(id: id)
            edit(&change)
            try await source.withCatalog(ifMissing: isNew ? .create : .fail) { editor in
                guard try await (editor.product(id) == nil) == isNew else {
                    throw AppError(
                        isNew
                            ? "the product \(id) already exists; use `shop products change`"
                            : "there is no product \(id); `shop products list` shows the IDs")
                }
                for difference in try await editor.apply([change], dryRun: false) { print(difference.summary) }
            }
        }
    }

    private static func cents(_ text: String) throws -> Int64 {
        do {
            return try Money(parsing: text).minorUnits
        } catch {
            throw ValidationError("it \(error); write a price such as 1234.50")
        }
    }

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Add a product.")

        @Option(help: "The name.") var name: String
        @Option(parsing: .unconditional, help: "The price in EUR, such as 12.50.", transform: ProductsCommand.cents)
        var price: Int64
        @Option(parsing: .unconditional, help: "The description.") var description: String?
        @Option(parsing: .unconditional, help: "The available units.") var stock: Int64 = 0
        @OptionGroup var target: Target

        func run() async throws {
            try await target.apply(isNew: true) {
                $0 = ProductChange(id: $0.id, name: name, description: description, price: price, stock: .set(stock))
            }
        }
    }

    struct Change: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Change a product.")

        @Option(help: "The new name.") var name: String?
        @Option(parsing: .unconditional, help: "The new price in EUR, such as 12.50.", transform: ProductsCommand.cents)
        var price: Int64?
        @Option(parsing: .unconditional, help: "The new description.") var description: String?
        @Flag(help: "Put a withdrawn product on sale again.") var restore: Bool = false
        @OptionGroup var target: Target

        func run() async throws {
            guard name != nil || price != nil || description != nil || restore else {
                throw ValidationError("Give --name, --price, --description or --restore.")
            }
            try await target.apply {
                $0 = ProductChange(
                    id: $0.id, name: name, description: description, price: price, isWithdrawn: restore ? false : nil)
            }
        }
    }

    struct Withdraw: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Stop selling a product.", discussion: "`shop products change ID --restore` reverses it.")

        @OptionGroup var target: Target

        func run() async throws { try await target.apply { $0.isWithdrawn = true } }
    }

    struct Stock: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Set a product's stock, or add to it.")

        @Option(parsing: .unconditional, help: ArgumentHelp("Set the available units.", valueName: "units"))
        var set: Int64?
        @Option(
            parsing: .unconditional, help: ArgumentHelp("Add units, or remove them if negative.", valueName: "units"))
        var add: Int64?
        @OptionGroup var target: Target

        func run() async throws {
            guard (self.set == nil) != (add == nil) else { throw ValidationError("Give either --set or --add.") }
            try await target.apply {
                $0.stock = self.set.map(ProductChange.Stock.set) ?? add.map(ProductChange.Stock.add)
            }
        }
    }
}
