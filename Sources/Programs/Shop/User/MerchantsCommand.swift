import ApusApp
import ApusSecurity
import ArgumentParser

struct MerchantsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "merchants", abstract: "Choose who may manage products and orders, also while the shop runs.",
        discussion: """
            Sign up in the shop first, then run:
              shop merchants add ada@example.org

            Exit status: 0 on success; 1 on failure (one line says why); 64 for an invalid argument.
            """, subcommands: [Add.self, Remove.self, List.self])

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Make an account a merchant.")

        @OptionGroup var account: AccountArguments

        func run() async throws { try await account.setMerchant(true) }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Make a merchant an ordinary buyer again.")

        @OptionGroup var account: AccountArguments

        func run() async throws { try await account.setMerchant(false) }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Print each merchant's e-mail address, ID and name, separated by tabs.")

        @OptionGroup var data: DataOptions

        func run() async throws {
            try await withStore(at: data) { store in
                for account in try await store.merchants() { print("\(account.email)\t\(account.id)\t\(account.name)") }
            }
        }
    }

    struct AccountArguments: ParsableArguments {
        @Argument(help: "The e-mail address of the account.")
        var email: String

        @OptionGroup var data: DataOptions

        func setMerchant(_ isMerchant: Bool) async throws {
            let address: String
            do { address = try EmailAddress(validating: email).text } catch {
                throw ValidationError("'\(email)' is not an e-mail address: it \(error.detail)")
            }
            try await withStore(at: data) { store in
                let now: Int64 = WallClock.system.milliseconds
                guard let id = try await store.account(email: address)?.id,
                    try await store.update(id, { $0.setMerchant(isMerchant, now: now) }) != nil
                else { throw AppError("no account has the address \(address); sign up in the shop first") }
                print("\(address) is \(isMerchant ? "a" : "not a") merchant now.")
            }
        }
    }

    private static func withStore(at data: DataOptions, _ body: (UserStore) async throws -> Void) async throws {
        let location: DataLocation = try data.settings().location
        let stored = try await StoredDatabase(ShopPart.user.schema, of: .shop, at: location)
            .followingMoves()
        defer { stored.close() }
        guard try await stored.database.read({ try stored.tables($0).contains("apus_workflows") }) else {
            throw AppError("\(stored) is from an earlier version; start this version of the shop on it first")
        }
        // If the shop is one of several sites, the job sends the change to the others once it runs.
        let store = UserStore(database: stored.database) { account, _, sql in
            try AccountJobs.replicate.enqueue(account.id, in: sql)
        }
        try await body(store)
    }
}
