import ApusEdge
import ArgumentParser
import Foundation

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

struct EdgeGroupOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The group of a node or a device. (default: the issuer's, which for center.key is the default group)",
            discussion:
                "Devices connect only to the nodes of their group, and a stolen node exposes only its own group.",
            valueName: "name"))
    var group: String?

    func issuer(at path: String) throws -> EdgeCredential {
        try EdgeCredential(contentsOf: path).issuer(forGroup: group)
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
                This needs no running center, and always gives the same credential for the same name and group. \
                For a name that was revoked, use `apus edge reissue`.
                """)

        @OptionGroup var subject: EdgeSubject
        @Option(help: ArgumentHelp("The center's credential or, to enroll a device, a node's.", valueName: "file"))
        var credential = "center.key"
        @Option(help: ArgumentHelp("The file to create. (default: NAME.key)", valueName: "file")) var output: String?
        @OptionGroup var group: EdgeGroupOption

        func run() throws {
            let role: EdgeCredential.Role = try subject.role
            let path: String = output ?? "\(subject.name).key"
            try group.issuer(at: credential).issue(role, named: subject.name).write(to: path)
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
                "If it was stolen, move the other nodes and the devices of its group to a new one with --group: "
                    + "its file can still enroll devices in the old group, and pose as a node to them."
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
        @OptionGroup var group: EdgeGroupOption
        @OptionGroup var options: EdgeOperatorOptions

        func run() async throws {
            let role: EdgeCredential.Role = try subject.role
            let fleet: EdgeOperator = try options.fleet
            let signer: EdgeCredential? = try signingKey.map { try EdgeCredential(contentsOf: $0) }
            let new = try group.issuer(at: issuer).reissue(role, named: subject.name, signingKeyOf: signer)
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
            if role != .operator { print("It belongs to the \(new.group.map { "group \($0)" } ?? "default group").") }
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
