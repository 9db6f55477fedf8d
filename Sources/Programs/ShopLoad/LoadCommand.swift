import ApusApp
import ApusHTTP
import ApusPrimitives
import ApusRPC
import ApusText
public import ArgumentParser
import NIOCore
import NIOPosix

/// The command `shop bench`. Without `--url`, it runs the subcommands `run` and `audit` of its own executable.
public struct LoadCommand: AsyncParsableCommand {
    public static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Put a shop under load, and report its rate and latencies.",
        discussion: """
            Scenarios:
              orders      each buyer fills a cart, orders, waits for the end, and begins again
              flash-sale  all buyers want one unit of one product, at the same moment
              boutique    the mix of Online Boutique's load generator: mostly browsing

            Without --url it starts a shop of its own in a temporary directory, and audits its data at the end. With --url it \
            signs up buyers there and places real orders.

            Progress goes to standard error; a table, and a line of JSON, to standard output.

            Exit status: 0; 1 if an invariant of the shop was violated, or it cannot be reached; 64 for an invalid flag.
            """)

    @OptionGroup var plan: BenchPlan

    @Option(help: .init("The public address of a running shop; may be repeated.", valueName: "http://host:port"))
    var url: [String] = []

    @Option(
        help: .init(
            "The private port of its dashboard, on this machine; may be repeated, and needs APUS_SECRET. Lets the bench set the stock, and ask the auditor.",
            valueName: "http://host:port"))
    var dashboard: [String] = []

    @Option(help: .init("The port of the bench's own shop; 0 picks a free one.", valueName: "number"))
    var port: UInt16 = 0

    @Flag(help: "Print only the JSON.")
    var json = false

    public init() {}

    public func validate() throws {
        _ = try (
            url.map { try BenchClient.Address($0, from: "--url") },
            dashboard.map { try BenchClient.Address($0, from: "--dashboard") }
        )
        guard dashboard.isEmpty || !url.isEmpty else { throw ValidationError("--dashboard: needs --url") }
        guard dashboard.isEmpty || !givenSecret.isEmpty else {
            throw ValidationError("--dashboard: set APUS_SECRET to the output of `shop secret`")
        }
    }

    public func run() async throws {
        let report: BenchReport
        do {
            report = try await url.isEmpty ? measureOwnShop() : measure(url, dashboard, secret: givenSecret)
        } catch {
            StandardStream.error.print("shop bench: \(ErrorText.describe(error))")
            throw ExitCode(1)
        }
        if !json { print(report.text) }
        print(String(decoding: try JSONCoding.encode(report), as: UTF8.self))
        if !report.faults.isEmpty { throw ExitCode(1) }
    }

    private var givenSecret: String { AppVariables.current.list(InstallationSecret.variable).first ?? "" }

    private func measureOwnShop() async throws -> BenchReport {
        let shop = try await BenchShop(port: Int(port))
        return try await shop.audited {
            try await measure([shop.url], [shop.dashboard], secret: shop.secret, isOwn: true)
        }
    }

    private func measure(_ gateways: [String], _ dashboards: [String], secret: String, isOwn: Bool = false) async throws
        -> BenchReport
    {
        // Buyers run on the thread of their connections: the bench may share its cores with the shop.
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let quiet = MultiThreadedEventLoopGroup.singleton.next()
        func client(_ urls: [String], _ connections: Int, on loop: any EventLoop) throws -> BenchClient {
            BenchClient(try urls.map { try .init($0, from: "") }, connections: connections, on: loop)
        }
        let admin =
            dashboards.isEmpty ? nil : BenchOperator(client: try client(dashboards, 1, on: loop), secret: secret)
        let run = BenchRun(
            plan: plan, client: try client(gateways, plan.connections, on: loop),
            browser: try client(gateways, 16, on: quiet),
            admin: admin)
        return try await withTaskExecutorPreference(LoopExecutor(loop)) {
            if isOwn { try await admin?.makeSignUpCheap() }
            StandardStream.error.print("Watch it at \(gateways[0])/sale")
            return try await run.report()
        }
    }
}
