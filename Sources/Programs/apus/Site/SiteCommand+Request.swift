import ApusSites
import ApusText
import ArgumentParser
import Foundation

extension SiteCommand {
    struct Request: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Send an HTTP request to the nearest healthy site, with failover.",
            discussion: """
                The body goes to the standard output; the status, the site and the time go to the standard error. It needs no key. \
                Exit status: 0 for a status below 400.
                """)

        @Argument(help: "The path, with its query.") var path: String
        @OptionGroup var file: SiteFileOption
        @Option(help: "A gateway, instead of the site file; repeat it for each.") var url: [String] = []
        @Option(name: [.customShort("X"), .long], help: "The method; by default GET, or POST with a body.") var method:
            String?
        @Option(name: [.customShort("H"), .long], help: "A header, as 'Name: value'; repeat it for each.") var header:
            [String] = []
        @Option(name: .shortAndLong, help: "The body; JSON unless a header names another type.") var data: String?
        @Option(help: ArgumentHelp("The deadline, for all attempts together.", valueName: "duration")) var timeout =
            "10s"

        func run() async throws {
            var settings = SiteClientSettings()
            settings.timeout = try SiteCommand.timeout(timeout)
            let request = try request()
            let client =
                try url.isEmpty
                ? SiteClient(SiteMap.sites(inFile: file.path()), settings: settings)
                : SiteClient(urls: url, settings: settings)
            let start = ContinuousClock.now
            let response = try await client.send(request)
            let site = ([response.site].compactMap(\.self) + response.remarks).joined(separator: "; ")
            let source = site.isEmpty ? response.url : "\(site) (\(response.url))"
            let lines =
                response.passedOver.map { "skipped \($0)" }
                + ["\(response.status) from \(source) after \(SiteText.time(ContinuousClock.now - start))"]
            StandardStream.error.print(lines.joined(separator: "\n"))
            try FileHandle.standardOutput.write(contentsOf: response.body)
            if response.status >= 400 { throw ExitCode.failure }
        }

        private func request() throws -> SiteRequest {
            var headers = try header.map { line in
                guard let colon = line.firstIndex(of: ":") else {
                    throw ValidationError("--header: '\(line)' is not 'Name: value'")
                }
                return (name: String(line[..<colon]), value: String(line[colon...].dropFirst()).trimmed)
            }
            if data != nil, !headers.contains(where: { $0.name.lowercased() == "content-type" }) {
                headers.append(("Content-Type", "application/json"))
            }
            return SiteRequest(
                method?.uppercased() ?? (data == nil ? "GET" : "POST"), path, headers: headers,
                body: data.map { Array($0.utf8) })
        }
    }
}
