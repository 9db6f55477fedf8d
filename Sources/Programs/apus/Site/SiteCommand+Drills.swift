import ApusSites
import ApusText
import ArgumentParser

extension SiteCommand {
    struct Drain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Move a site's traffic away, and wait until the others have all its data.")

        @OptionGroup var options: DrillOptions
        @Flag(help: "Proceed even if no site would be up afterwards.") var force = false

        func run() async throws { try await options.run(.drain, force: force) }
    }

    struct Fail: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Simulate the failure of a site, and wait until the others agree that it is down.")

        @OptionGroup var options: DrillOptions
        @Flag(help: "Proceed even if no site would be up afterwards.") var force = false

        func run() async throws { try await options.run(.fail, force: force) }
    }

    struct Return: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "End a site's drill, and wait until it is up and has caught up in both directions.")

        @OptionGroup var options: DrillOptions

        func run() async throws { try await options.run(nil, force: false) }
    }

    struct DrillOptions: ParsableArguments {
        @Argument(help: "The name of the site.") var name: String
        @OptionGroup var file: SiteFileOption
        @Option(
            help: ArgumentHelp("How long to wait. The command stays in effect after a timeout.", valueName: "duration"))
        var timeout = "60s"
        @Flag(help: "Print JSON.") var json = false

        func run(_ drill: SiteDrill?, force: Bool) async throws {
            let (limit, map) = (try SiteCommand.timeout(timeout), try file.map())
            let report: DrillReport
            do {
                report = try await SiteOperator(map).run(drill, at: name, force: force, timeout: limit)
            } catch let error as SiteError where error.code == .refused {
                throw CommandError("rejected: \(error); use --force to proceed")
            }
            print(json ? try SiteText.json(report) : SiteText.drill(report))
            if !report.waitingFor.isEmpty { throw ExitCode.failure }
        }
    }

    static func timeout(_ text: String) throws -> Duration {
        guard let duration = GoDuration.parse(text), duration > .zero else {
            throw ValidationError("--timeout: '\(text)' is not a positive duration such as 300ms or 5s")
        }
        return duration
    }
}
