import ApusSites
import ArgumentParser
import Foundation

struct SiteCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "site", abstract: "Show site health, run failover drills, and send requests with failover.",
        discussion: "Exit status: 0 on success; 1 on failure; 64 for an invalid flag.",
        subcommands: [Key.self, Status.self, Services.self, Drain.self, Fail.self, Return.self, Request.self])

    struct Key: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Write a new key for the links between sites.",
            discussion: """
                Only its owner can read the file. An existing file is never replaced. To rotate the key, set `key` in the site file \
                to [OLD, NEW], then to [NEW, OLD], and then to NEW, and restart every process of every site after each step.
                """)

        @Argument(help: "The file to create.") var file: String

        func run() async throws {
            try SiteKey().write(to: file)
            print("Wrote \(file). Every site needs a copy; name it as `key` in the site file.")
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show each site's condition, links, load, clock offset, replication lag and unreplicated keys.",
            discussion: "Exit status: 0 if any site responds, in any condition; 1 if none does.")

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
            abstract: "List the instances of all sites, as one site has replicated them.")

        @OptionGroup var file: SiteFileOption
        @Option(help: ArgumentHelp("The site to query; by default the first that responds.", valueName: "name")) var at:
            String?
        @Flag(help: "Print JSON.") var json = false

        func run() async throws {
            let sites = try await SiteOperator(file.map()).services(at: at)
            print(json ? try SiteText.json(sites) : SiteText.services(sites))
        }
    }
}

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
