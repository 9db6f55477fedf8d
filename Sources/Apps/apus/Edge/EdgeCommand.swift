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

            Exit status: 0; 1 if it fails; 64 for an invalid flag.
            """,
        subcommands: [
            Node.self, Center.self, Keys.self, Enroll.self, Status.self, Change.self, Put.self, Reports.self,
            Train.self,
            Publish.self, RollBack.self,
        ], defaultSubcommand: Node.self)

    struct Keys: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Make the keys of a new fleet: center.key, and operator.key, which signs models.")

        @Argument(help: "Where to put them.") var folder = "."

        func run() throws {
            let (keys, paths) = (EdgeCredential.newFleet(), ["center", "operator"].map { "\(folder)/\($0).key" })
            if let taken = paths.first(where: FileManager.default.fileExists) {
                throw EdgeError(.invalid, "\(taken) exists; new keys would shut out the fleet that it belongs to")
            }
            try? FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
            try keys.center.write(to: paths[0])
            try keys.operator.write(to: paths[1])
            print("Wrote \(paths[0]) for the centers, and \(paths[1]), which no center or node should have.")
        }
    }

    struct Enroll: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Make the credential of a node, a device, or an operator who cannot sign models.")

        @Argument(help: "node, device or operator.") var role: String
        @Argument(help: "Its name in the fleet.") var name: String
        @Option(help: ArgumentHelp("The center's; for a device, a node's will do.", valueName: "file"))
        var credential = "center.key"
        @Option(help: ArgumentHelp("The new file (NAME.key).", valueName: "file")) var output: String?

        func run() throws {
            guard let role = EdgeCredential.Role(rawValue: role), role != .center else {
                throw ValidationError("'\(role)' is not node, device or operator")
            }
            let path = output ?? "\(name).key"
            try EdgeCredential(contentsOf: credential).issue(role, named: name).write(to: path)
            print("Wrote \(path).")
        }
    }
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

/// The list of centers, which nodes and operators share.
struct CenterList: ParsableArguments {
    @Option(help: ArgumentHelp("The centers, separated by commas.", valueName: "host:port"))
    var centers = CenterSettings().listen

    var addresses: [String] { centers.split(separator: ",").map { $0.trimmingCharacters(in: .whitespaces) } }
}
