import ApusEdge
import ApusText
import ArgumentParser
import Foundation

struct EdgeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "edge", abstract: "Run edge nodes and centers, and manage their fleet.",
        discussion: """
            A fleet on one machine:
              apus edge keys
              apus edge enroll node depot-1
              apus edge center &
              apus edge --credential depot-1.key &
              apus edge status

            The exit status is 0 on success, 1 on failure, and 64 for invalid arguments.
            """,
        subcommands: [
            Node.self, Center.self, Keys.self, Enroll.self, Revoke.self, Reissue.self, Revocations.self, Status.self,
            Change.self, Put.self, Reports.self, Train.self, Publish.self, RollBack.self,
        ], defaultSubcommand: Node.self)
}

/// A duration on the command line, as Go writes it.
struct EdgeSpan: ExpressibleByArgument {
    let value: Duration

    init(_ value: Duration) { self.value = value }

    init?(argument: String) {
        guard let value = GoDuration.parse(argument) else { return nil }
        self.value = value
    }

    var defaultValueDescription: String { "\(value.components.seconds)s" }
}

struct CenterList: ParsableArguments {
    @Option(help: ArgumentHelp("The addresses of the centers, separated by commas.", valueName: "host:port"))
    var centers = CenterSettings().listen

    var addresses: [String] { centers.split(separator: ",").map { $0.trimmingCharacters(in: .whitespaces) } }
}
