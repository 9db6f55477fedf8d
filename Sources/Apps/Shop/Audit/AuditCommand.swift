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

            Exit status: 0 if the data is consistent; 1 if it is not; 2 if it cannot be read (no such folder, a shop is \
            running on it, or a file is too damaged); 64 for an invalid flag.
            """)

    @OptionGroup var source: DataOptions

    /// The most findings that are printed, each on a line.
    static let maxPrinted = 1000

    func run() async throws {
        let location = try source.settings().location
        let books = try await reportingFailure(status: 2) { try await Books(at: location) }
        print("Audit of \(location)\n\n\(books.report)")
        if let count = books.ordersLeftOut { print("The shop is running. Open orders, which were left out: \(count).") }
        let findings = books.discrepancies()
        guard !findings.isEmpty else {
            print("The data is consistent.")
            return
        }
        print(findings.count == 1 ? "1 inconsistency:" : "\(findings.count) inconsistencies:")
        for finding in findings.prefix(Self.maxPrinted) { print("  \(finding)") }
        if findings.count > Self.maxPrinted { print("  … and \(findings.count - Self.maxPrinted) more") }
        throw ExitCode(1)
    }
}
