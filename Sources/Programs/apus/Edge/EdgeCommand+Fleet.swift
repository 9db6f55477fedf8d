import ApusEdge
import ApusText
import ArgumentParser
import Foundation

struct EdgeOperatorOptions: ParsableArguments {
    @Option(help: ArgumentHelp("An operator's credential.", valueName: "file")) var credential = "operator.key"
    @OptionGroup var list: CenterList

    var fleet: EdgeOperator {
        get throws { try EdgeOperator(centers: list.addresses, credential: EdgeCredential(contentsOf: credential)) }
    }
}

extension EdgeCommand {
    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Show the nodes, the settings and the rollout.")

        @OptionGroup var options: EdgeOperatorOptions
        @Flag(help: "Print JSON.") var json = false

        func run() async throws {
            let status = try await options.fleet.status()
            guard !json else { return print(String(decoding: try JSONEncoder().encode(status), as: UTF8.self)) }
            let census = status.census
            let models: [String] = census.models.sorted(by: <).map {
                "\($0.value) on \($0.key == 0 ? "no model" : "model \($0.key)")"
            }
            let rows: [(title: String, lines: [String])] = [
                ("centers", ["\(status.centers)"]),
                (
                    "nodes",
                    ["\(census.nodes) connected, \(census.current) up to date, \(census.fullDisks) with a full disk"]
                ),
                ("devices", ["\(census.devices) connected"]),
                (
                    "reports",
                    ["\(status.reports) received, \(census.queued) queued on nodes, \(census.dropped) dropped"]
                ),
                ("stable", [status.stable.map { "model \($0)" } ?? "none"]),
                ("canary", status.trial.map { ["model \($0): \(status.finding ?? "")"] } ?? []),
                ("running", models),
                ("rejected", census.rejections.sorted(by: <).map { "by \($0.value): \($0.key)" }),
                ("problems", census.troubles),
                ("settings", status.settings.sorted(by: <).map { "\($0.key)=\($0.value)" }),
                ("history", Array(status.history.suffix(10))),
            ]
            for (title, lines) in rows {
                for (place, line) in lines.enumerated() {
                    print((place == 0 ? title : "").padding(toLength: 10, withPad: " ", startingAt: 0) + line)
                }
            }
        }
    }

    struct Change: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set", abstract: "Change the settings of all nodes and devices atomically.")

        @Argument(help: ArgumentHelp("Settings and their new values.", valueName: "name=value")) var pairs: [String] =
            []
        @Option(help: ArgumentHelp("A setting to remove; can be repeated.", valueName: "name")) var remove: [String] =
            []
        @OptionGroup var options: EdgeOperatorOptions

        func run() async throws {
            var changes = [String: String?](remove.map { ($0, nil) }) { $1 }
            for pair in pairs {
                guard let sign = pair.unicodeScalars.firstIndex(of: "=") else {
                    throw ValidationError("'\(pair)' is not NAME=VALUE")
                }
                changes[String(pair.unicodeScalars[..<sign])] = String(pair.unicodeScalars[sign...].dropFirst())
            }
            guard !changes.isEmpty else { throw ValidationError("give NAME=VALUE, or --remove NAME") }
            try await options.fleet.set(changes)
        }
    }

    struct Put: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Store a value that devices read through the tiers.")

        @Argument(help: "The key that devices read.") var key: String
        @Argument(help: "The value.") var value: String?
        @Flag(help: "Remove the key instead.") var remove = false
        @OptionGroup var options: EdgeOperatorOptions

        func run() async throws {
            guard remove == (value == nil) else { throw ValidationError("give either a value or --remove") }
            try await options.fleet.put(key, value.map { Array($0.utf8) })
        }
    }

    struct Reports: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Print the stored reports as JSON lines.",
            discussion: """
                An event is printed as text if it is UTF-8, and in Base64 otherwise. Printed reports count as read, so a full \
                center may delete them.
                """)

        private struct Line: Encodable {
            let cursor: Int
            let device, id: String
            var event, eventBase64: String?
            var outcome: EdgeSample?
        }

        @Option(
            help: ArgumentHelp("Continue after this cursor, from the last line of an earlier run.", valueName: "cursor")
        ) var after = 0
        @OptionGroup var options: EdgeOperatorOptions

        func run() async throws {
            let (fleet, encoder) = (try options.fleet, JSONEncoder())
            encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
            var page = try await fleet.reports(after: after)
            while !page.reports.isEmpty {
                if page.hasGap {
                    StandardStream.error.print("Earlier reports are no longer stored.")
                }
                var lines = Data()
                for report in page.reports {
                    let id = "\(String(report.stream, radix: 16))-\(report.sequence)"
                    var line = Line(cursor: page.cursor, device: report.device, id: id, outcome: report.sample)
                    if case .event(let bytes) = report.content {
                        line.event = String(validating: bytes, as: UTF8.self)
                        if line.event == nil { line.eventBase64 = Data(bytes).base64EncodedString() }
                    }
                    lines += try encoder.encode(line) + Data("\n".utf8)
                }
                // The next request acknowledges this page, so it must not be left in a buffer, or lost to a full disk.
                try FileHandle.standardOutput.write(contentsOf: lines)
                page = try await fleet.reports(after: page.cursor)
            }
        }
    }
}
