import ApusSites
import ArgumentParser
import Foundation

struct SiteCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "site", abstract: "Show site health, run failover drills, and send requests with failover.",
        discussion: "Exit status: 0 if all is well; 1 if not; 64 for an invalid flag.",
        subcommands: [Key.self, Status.self, Services.self, Drain.self, Fail.self, Return.self, Request.self])

    struct Key: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Write a new key for the links between sites.",
            discussion: "Only its owner can read the file. An existing file is never replaced.")

        @Argument(help: "The file to create.") var file: String

        func run() async throws {
            try SiteKey().write(to: file)
            print("Wrote \(file). Every site needs a copy; name it as `key` in the site file.")
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show each site's condition, links, load, clock, lag, and what it has not yet copied.",
            discussion: "Exit status: 0 if any site answers, whatever the conditions; 1 if none does.")

        @OptionGroup var file: SiteFileOption
        @Flag(help: "Print JSON.") var json = false

        func run() async throws {
            let survey = await SiteOperator(try file.map()).survey()
            print(json ? try SiteText.json(survey) : SiteText.status(survey))
            if survey.sites.allSatisfy({ $0.status == nil }) { throw ExitCode.failure }
        }
    }

    struct Services: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List the instances of all sites, as one site has them.")

        @OptionGroup var file: SiteFileOption
        @Option(help: ArgumentHelp("The site to ask; by default the first that answers.", valueName: "name")) var at:
            String?
        @Flag(help: "Print JSON.") var json = false

        func run() async throws {
            let sites = try await SiteOperator(file.map()).services(at: at)
            print(json ? try SiteText.json(sites) : SiteText.services(sites))
        }
    }
}

/// Where the site file is.
struct SiteFileOption: ParsableArguments {
    @Option(help: ArgumentHelp("The site file.", discussion: "Environment: APUS_SITES.", valueName: "file"))
    var sites: String?

    func path() throws -> String {
        guard let path = sites ?? ProcessInfo.processInfo.environment["APUS_SITES"], !path.isEmpty else {
            throw ValidationError("name the site file with --sites FILE, or in APUS_SITES")
        }
        return path
    }

    func map() throws -> SiteMap { try SiteMap(contentsOf: path()) }
}
