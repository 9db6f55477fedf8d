import ApusEdge
import ArgumentParser
import Foundation

/// The role and the name of a credential on the command line.
struct EdgeSubject: ParsableArguments {
    @Argument(help: ArgumentHelp("The role: node, device or operator.", valueName: "role")) var roleName: String
    @Argument(help: "The name in the fleet.") var name: String

    var role: EdgeCredential.Role {
        get throws {
            guard let role = EdgeCredential.Role(rawValue: roleName) else {
                throw ValidationError("'\(roleName)' is not node, device or operator")
            }
            guard role != .center else {
                throw ValidationError(
                    "'center' is not node, device or operator: all credentials derive from center.key, "
                        + "so it is replaced only with the whole fleet's, by `apus edge keys`")
            }
            return role
        }
    }
}

extension EdgeCommand {
    struct Keys: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Create the keys of a new fleet: center.key, and operator.key, which signs models.",
            discussion: "operator.key is the credential of the operator named 'first'.")

        @Argument(help: ArgumentHelp("The directory for the two files.", valueName: "directory")) var folder = "."

        func run() throws {
            let (keys, paths) = (EdgeCredential.newFleet(), ["center", "operator"].map { "\(folder)/\($0).key" })
            if let taken = paths.first(where: FileManager.default.fileExists) {
                throw EdgeError(.invalid, "\(taken) exists; replacing it would lock out its fleet")
            }
            try? FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
            try keys.center.write(to: paths[0])
            try keys.operator.write(to: paths[1])
            print("Wrote \(paths[0]) for the centers, and \(paths[1]), which no center or node should have.")
        }
    }

    struct Enroll: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Create the credential of a node, a device, or an operator who cannot sign models.",
            discussion: """
                This needs no running center, and always gives the same credential for the same name. \
                For a name that was revoked, use `apus edge reissue`.
                """)

        @OptionGroup var subject: EdgeSubject
        @Option(help: ArgumentHelp("The center's credential or, to enroll a device, a node's.", valueName: "file"))
        var credential = "center.key"
        @Option(help: ArgumentHelp("The file to create. (default: NAME.key)", valueName: "file")) var output: String?

        func run() throws {
            let role: EdgeCredential.Role = try subject.role
            let path: String = output ?? "\(subject.name).key"
            try EdgeCredential(contentsOf: credential).issue(role, named: subject.name).write(to: path)
            print("Wrote \(path).")
        }
    }

    struct Revoke: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Revoke all credentials of a node, a device or an operator, and close their connections.",
            discussion: """
                Centers keep no list of enrolled names, so check the spelling: any name can be revoked. \
                operator.key belongs to the operator named 'first'.
                """)

        @OptionGroup var subject: EdgeSubject
        @OptionGroup var options: EdgeOperatorOptions

        func run() async throws {
            let role: EdgeCredential.Role = try subject.role
            try await options.fleet.revoke(role, named: subject.name)
            print("Revoked \(role)/\(subject.name). `apus edge reissue \(role) \(subject.name)` creates a replacement.")
            guard role == .node else { return }
            print(
                "A stolen node credential can still enroll devices and pose as a node to them, until the fleet has new keys."
            )
        }
    }

    struct Reissue: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Create a replacement credential for a name, and revoke all of its earlier ones.")

        @OptionGroup var subject: EdgeSubject
        @Option(help: ArgumentHelp("The center's credential or, for a device, a node's.", valueName: "file"))
        var issuer: String = "center.key"
        @Option(help: ArgumentHelp("The file to create. (default: NAME.key)", valueName: "file")) var output: String?
        @Option(
            help: ArgumentHelp(
                "For an operator: copy the key that signs models from this credential, which may be revoked.",
                valueName: "file"))
        var signingKey: String?
        @OptionGroup var options: EdgeOperatorOptions

        func run() async throws {
            let role: EdgeCredential.Role = try subject.role
            let fleet: EdgeOperator = try options.fleet
            let signer: EdgeCredential? = try signingKey.map { try EdgeCredential(contentsOf: $0) }
            let new = try EdgeCredential(contentsOf: issuer).reissue(role, named: subject.name, signingKeyOf: signer)
            let path: String = output ?? "\(subject.name).key"
            // The file comes first, so that a failure to write it revokes nothing.
            try new.write(to: path)
            do {
                try await fleet.replace(with: new)
            } catch {
                try? FileManager.default.removeItem(atPath: path)
                throw error
            }
            print("Wrote \(path), with the serial \(new.serial ?? ""). All earlier credentials of \(new) are revoked.")
            if role == .operator, signer == nil { print("It cannot sign models; see --signing-key.") }
        }
    }

    struct Revocations: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "List the revoked and replaced credentials.")

        @OptionGroup var options: EdgeOperatorOptions
        @Flag(help: "Print JSON.") var json: Bool = false

        func run() async throws {
            let entries: [Revocation] = try await options.fleet.revocations()
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
            guard !json else { return print(String(decoding: try encoder.encode(entries), as: UTF8.self)) }
            for entry in entries {
                print(entry.subject, entry.replacement.map { "replaced by serial \($0)" } ?? "revoked")
            }
        }
    }
}
