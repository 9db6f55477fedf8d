import ApusEtcd
import ApusGRPC
import ApusText
import ArgumentParser
import Foundation

struct BenchCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench", abstract: "Benchmark `apus server` or etcd.",
        discussion: """
            Each client sends its next request once it has the response to the last:

              put     write a random key
              range   read a random key, or --limit keys, linearizable; srange is serializable
              txn     write a key if it exists
              watch   write a key that --watchers watch; the latency is from the put to each event
              lease   renew a lease, one for each client

            Clients share --conns connections. Prints the requests per second, and the median, 99th percentile and maximum of \
            the latency.
            """)

    enum Operation: String, ExpressibleByArgument, CaseIterable {
        case put, range, srange, txn, watch, lease
    }

    @Argument(help: "Operation: put, range, srange, txn, watch or lease.") var operation: Operation
    @Option(help: "Number of concurrent clients.") var clients = 64
    @Option(help: "Number of connections; 0 for one per client, up to 16.") var conns = 0
    @Option(name: [.long, .customShort("d")], help: "Duration of each run.") var duration = "8s"
    @Option(help: "Warm-up before each run, not measured.") var warm = "1s"
    @Option(help: "Number of runs; the median run is printed at the end.") var runs = 3
    @Option(help: "Size of a value in bytes.") var valueSize = 256
    @Option(help: "Number of keys, of 16 bytes each.") var keys = 10_000
    @Option(help: "Keys to read in a range; 0 for one.") var limit = 0
    @Option(help: "Number of watchers.") var watchers = 100
    @OptionGroup(title: "Global options") var global: GlobalOptions

    func validate() throws {
        guard clients > 0, conns >= 0, runs > 0, valueSize >= 8, limit >= 0, keys > limit, watchers > 0 else {
            throw ValidationError(
                "an option is out of range: --value-size is at least 8, --keys more than --limit, the rest at least 1"
            )
        }
    }

    func run() async throws {
        do {
            try await measure()
        } catch let failure as CtlFailure {
            StandardStream.error.print("Error: \(failure.message)")
            throw ExitCode(failure.status)
        } catch let error as GRPCError {
            StandardStream.error.print("Error: \(error.explained)")
            throw ExitCode.failure
        }
    }

    private func measure() async throws {
        guard let duration = GoDuration.parse(duration), let warm = GoDuration.parse(warm), duration > .zero else {
            throw CtlFailure.arguments("--duration and --warm need a duration such as 8s or 500ms")
        }
        var settings = try global.settings()
        settings.callTimeout = .seconds(10)
        settings.startsAnywhere = true
        let count = operation == .watch ? min(watchers, conns == 0 ? 16 : conns) : conns == 0 ? min(clients, 16) : conns
        let connections = try (0..<count).map { _ in
            try EtcdClient(global.endpointList, settings: settings, logger: .quiet)
        }
        let load = LoadRun(connections: connections, clients: clients, duration: duration)
        let warmUp = LoadRun(connections: connections, clients: clients, duration: warm)
        let workload = Workload(command: self, connections: connections)
        let request = try await workload.request()
        var reports: [LoadReport] = []
        for run in 1...runs {
            if operation == .watch {
                let watches = WatchLoad(value: workload.value, watchers: watchers, connections: connections)
                reports.append(try await watches.run(run, for: duration))
                show(reports[run - 1], "watchers=\(watchers) conns=\(count) run=\(run)")
            } else {
                _ = await warmUp.run(request)
                reports.append(await load.run(request))
                show(reports[run - 1], "clients=\(clients) conns=\(count) run=\(run)")
            }
        }
        let sorted = reports.sorted { $0.rate < $1.rate }
        show(sorted[sorted.count / 2], "median [\(Int(sorted[0].rate))..\(Int(sorted[sorted.count - 1].rate))]")
        for connection in connections { await connection.close() }
        if reports.contains(where: { $0.errorCount > 0 }) { throw ExitCode.failure }
    }

    private func show(_ report: LoadReport, _ what: String) {
        let (p50, p99) = (report.quantile(0.5), report.quantile(0.99))
        let numbers = String(
            format: "rate=%.0f/s p50=%.2fms p99=%.2fms max=%.1fms", report.rate, p50, p99, report.quantile(1))
        print("op=\(operation.rawValue) \(what) \(numbers) n=\(report.latencies.count) errs=\(report.errorCount)")
        if let error = report.firstError { StandardStream.error.print("first error: \(error)") }
    }
}
