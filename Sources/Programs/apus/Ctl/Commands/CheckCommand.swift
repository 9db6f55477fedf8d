import ApusEtcd
import ApusEtcdAPI
import ApusText
import ArgumentParser
import Foundation
import SwiftProtobuf

struct CheckCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check", abstract: "Check the performance of the control plane.", subcommands: [Perf.self])

    struct Perf: CtlLeaf {
        static let configuration = CommandConfiguration(
            abstract: "Write at the typical rate of a cluster size for a minute.",
            discussion: """
                It passes if it reaches 90 % of the rate, no write takes more than 0.5 s, and the standard deviation is at most \
                0.1 s. The keys that it wrote are deleted.
                """)
        @Option(help: "Writes per second: s (150), m (1000), l (8000) or xl (15000).") var load = "s"
        @Option(help: "Prefix of the keys to write.") var prefix = "/etcdctl-check-perf/"
        @Option(help: "Duration of the test.") var duration = "60s"
        @Flag(help: "Compact the history afterwards.") var autoCompact = false
        @Flag(help: "Defragment the members afterwards.") var autoDefrag = false
        @OptionGroup(title: "Global options") var global: GlobalOptions

        private static let loads: [String: (rate: Int, clients: Int)] = [
            "s": (150, 50), "small": (150, 50), "m": (1_000, 200), "medium": (1_000, 200), "l": (8_000, 500),
            "large": (8_000, 500), "xl": (15_000, 1_000), "xLarge": (15_000, 1_000),
        ]

        func run(_ session: CtlSession) async throws {
            guard let (rate, clients) = Self.loads[load] else {
                throw CtlFailure(.badFeature, "unknown load option \(load)")
            }
            guard let length = GoDuration.parse(duration), length > .zero else {
                throw CtlFailure.arguments("'\(duration)' is not a duration such as 60s")
            }
            let (key, end) = try KeySpan.resolve(prefix, nil, true, false)
            let there = try await session.client.range(
                .with {
                    ($0.key, $0.rangeEnd) = (key, end)
                    $0.limit = 1
                })
            guard there.kvs.isEmpty else {
                throw CtlFailure(
                    .invalidInput, "prefix \"\(prefix)\" has keys. Delete with 'apus ctl del --prefix \(prefix)' first")
            }
            StandardStream.error.print("writing \(rate) keys a second for \(duration)")
            let value = Data(count: 1_024)
            let load = LoadRun(
                connections: [session.client], clients: clients, duration: length, rateLimit: Double(rate))
            let report = await load.run { client, _, random in
                let name = key + Data((0..<256).map { _ in UInt8.random(in: 0...255, using: &random) })
                _ = try await client.put(
                    .with {
                        $0.key = name
                        $0.value = value
                    })
            }
            try await cleanUp(session, key, end)
            try printVerdict(report, rate)
        }

        private func cleanUp(_ session: CtlSession, _ key: Data, _ end: Data) async throws {
            let deleted = try await session.client.deleteRange(.with { ($0.key, $0.rangeEnd) = (key, end) })
            if autoCompact {
                let revision = deleted.header.revision
                print("Compacting with revision \(revision)")
                _ = try await session.client.compact(
                    .with {
                        $0.revision = revision
                        $0.physical = true
                    })
                print("Compacted with revision \(revision)")
            }
            guard autoDefrag else { return }
            for endpoint in session.client.endpoints {
                print("Defragmenting \"\(endpoint)\"")
                _ = try await session.client.at(endpoint).defragment()
                print("Defragmented \"\(endpoint)\"")
            }
        }

        private func printVerdict(_ report: LoadReport, _ rate: Int) throws {
            var passes = true
            func say(_ holds: Bool, _ pass: String, _ fail: String) {
                print(holds ? "PASS: \(pass)" : fail)
                passes = passes && holds
            }
            if report.errorCount > 0 {
                say(false, "", "FAIL: too many errors\nFAIL: ERROR(\(report.firstError ?? "")) -> \(report.errorCount)")
            }
            let throughput = Int(report.rate) + 1
            say(
                report.rate / Double(rate) > 0.9, "Throughput is \(throughput) writes/s",
                "FAIL: Throughput too low: \(throughput) writes/s")
            let slowest = String(format: "%fs", report.quantile(1) / 1e3)
            say(
                report.quantile(1) <= 500, "Slowest request took \(slowest)",
                "Slowest request took too long: \(slowest)")
            let deviation = String(format: "%fs", report.standardDeviation)
            say(report.standardDeviation <= 0.1, "Stddev is \(deviation)", "Stddev too high: \(deviation)")
            print(passes ? "PASS" : "FAIL")
            if !passes { throw CtlFailure(.error, "") }
        }
    }
}
