import ApusApp
import ApusPrimitives
import ApusText
import ArgumentParser

struct AuditCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "audit",
        abstract: "Check the data of a shop for consistency.",
        discussion: """
            Reads the databases of all services, without changing them, and checks that they agree: stock and sales add up \
            to the initial stock; the balance of charges and refunds is the total of the confirmed orders, also for each \
            order; every order is confirmed or cancelled; every reservation has an order; every order's saga is finished; no \
            Idempotency-Key has two orders; no cart is lost; every completed refund has returned the money, and the stock \
            if the merchant chose that. \
            Its memory does not depend on the number of orders. On files, it needs room for a copy of them in TMPDIR.

            It reads all partitions as of one moment, also during a resharding, and leaves out the open orders of a \
            running shop. Every row must be in the partition of its buyer, and every slot in exactly one partition. \
            After a crash you can run it immediately; it then lists the orders that the next start will complete.

            With --with it checks the sites of a shop, each and against each other: no unit is sold twice, no \
            Idempotency-Key has two confirmed orders, and every copy of an order has its order.

            Exit status: 0 if the data is consistent; 1 if it is not; 2 if it cannot be read (no such directory, or a file \
            is too damaged); 64 for an invalid flag.
            """)

    @OptionGroup var source: DataOptions

    @Option(help: ArgumentHelp("The data of another site; repeat it for each.", valueName: "directory|url"))
    var with: [String] = []

    @Option(help: ArgumentHelp("A site whose data no longer exists; with --with.", valueName: "name"))
    var gone: [String] = []

    func run() async throws {
        let locations = try [source.settings().location] + with.map { try DataLocation($0, from: "--with") }
        var sites = SiteFindings()
        let audit: ShopAudit
        do {
            audit = try await ShopAudit.run(at: locations) { try await sites.add($0, $1, of: $2, gone: gone) }
        } catch  where (error as? AppError)?.isInvalidSetting != true {
            StandardStream.error.print("shop audit: \((error as? SQLError)?.message ?? ErrorText.describe(error))")
            throw ExitCode(2)
        }
        var notes: [(prefix: String, list: FindingList)] = [("", sites.notes)]
        var findings: [(prefix: String, list: FindingList)] = []
        for ((location, site), report) in zip(zip(locations, sites.names), audit.reports) {
            print("Audit of \(location)\(site.map { ", site \($0)" } ?? "")\n\n\(report.text)")
            if let count = report.ordersLeftOut {
                print("The shop is running. Open orders, which were left out: \(count).")
            }
            findings.append((with.isEmpty ? "" : "\(site ?? ""): ", report.findings))
        }
        if let between = sites.between {
            print(between.text)
            notes.append(("", between.notes))
            findings.append(("", between.findings))
        }
        Self.list(notes, one: "note", many: "notes")
        Self.list(findings, one: "inconsistency", many: "inconsistencies")
        guard findings.allSatisfy({ $0.list.total == 0 }) else { throw ExitCode(1) }
        print("The data is consistent.")
    }

    private static func list(_ lists: [(prefix: String, list: FindingList)], one: String, many: String) {
        let total = lists.reduce(0) { $0 + $1.list.total }
        guard total > 0 else { return }
        print("\(total) \(total == 1 ? one : many):")
        let lines: [String] = lists.flatMap { prefix, list in list.listed.map { "  \(prefix)\($0)" } }
        for line in lines.prefix(FindingList.maxListed) { print(line) }
        if total > FindingList.maxListed { print("  … and \(total - FindingList.maxListed) more") }
    }
}
