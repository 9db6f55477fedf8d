import ApusApp
import ArgumentParser
import Foundation

struct AuditCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "audit",
        abstract: "Check the data of a shop for consistency.",
        discussion: """
            Reads the databases of all services, without changing them, and checks that they agree: stock and sales add up \
            to the initial stock; the balance of charges and refunds is the total of the confirmed orders, also for each \
            order; every order is confirmed or cancelled; every reservation has an order; every saga is finished; no \
            Idempotency-Key has two orders; no cart is lost.

            With --database it reads one snapshot, and leaves out the open orders of a running shop. On files, stop the \
            shop first. \
            After a crash you can run it at once; it then lists the orders that the next start will complete.

            A partitioned shop is read as of one moment, also on files while it runs, and during a resharding. Every row \
            must be in the partition of its buyer, and every slot in exactly one partition.

            With --with it checks the sites of a shop, each and against each other: no piece is sold twice, no \
            Idempotency-Key has two confirmed orders, and every copy of an order has its order.

            Exit status: 0 if the data is consistent; 1 if it is not; 2 if it cannot be read (no such folder, a shop is \
            running on it, or a file is too damaged); 64 for an invalid flag.
            """)

    @OptionGroup var source: DataOptions

    @Option(
        help: ArgumentHelp("The data of another site; repeat it for each.", valueName: "folder|url"))
    var with: [String] = []

    @Option(help: ArgumentHelp("A site whose data no longer exists; with --with.", valueName: "name"))
    var gone: [String] = []

    /// The most findings that are printed, each on a line.
    static let maxPrinted = 1000

    func run() async throws {
        let own = try source.settings().location
        let locations = try await reportingFailure { try [own] + with.map { try DataLocation($0, from: "--with") } }
        var (all, notes, findings) = ([(place: String, books: Books)](), [String](), [Discrepancy]())
        for location in locations {
            let books = try await reportingFailure(status: 2) { try await Books(at: location) }
            print("Audit of \(location)\(books.site.map { ", site \($0.name)" } ?? "")\n\n\(books.report)")
            if let count = books.ordersLeftOut {
                print("The shop is running. Open orders, which were left out: \(count).")
            }
            let place = with.isEmpty ? "" : books.site.map { "\($0.name): " } ?? ""
            findings += books.discrepancies().map { Discrepancy(subject: place + $0.subject, text: $0.text) }
            notes += books.site?.notes ?? []
            all.append(("\(location)", books))
        }
        if !with.isEmpty {
            let sites = try await reportingFailure(status: 2) { try SitesAudit(all, gone: gone) }
            print(sites.report)
            (notes, findings) = (notes + sites.notes, findings + sites.discrepancies())
        }
        Self.list(notes, one: "note", many: "notes")
        Self.list(findings.map(\.description), one: "inconsistency", many: "inconsistencies")
        guard findings.isEmpty else { throw ExitCode(1) }
        print("The data is consistent.")
    }

    private static func list(_ lines: [String], one: String, many: String) {
        guard !lines.isEmpty else { return }
        print("\(lines.count) \(lines.count == 1 ? one : many):")
        for line in lines.prefix(maxPrinted) { print("  \(line)") }
        if lines.count > maxPrinted { print("  … and \(lines.count - maxPrinted) more") }
    }
}
