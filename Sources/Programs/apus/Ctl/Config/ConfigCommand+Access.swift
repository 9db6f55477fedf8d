import ApusConfig
import ApusCoordination
import ApusStorage
import ArgumentParser
import Foundation

extension ConfigCommand {
    struct Grant: ConfigLeaf {
        static let configuration = CommandConfiguration(
            commandName: "grant",
            abstract:
                "Grant permissions in a namespace (* for all), which then requires a token. Prints a new holder's token."
        )

        @Argument(help: "A person or program.") var holder: String
        @Argument(help: "Any of read, edit and publish, separated by commas.") var permissions: String
        @OptionGroup var note: Note
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            let given = try permissions.split { $0 == "," || $0 == " " }.map { word in
                if let permission = ConfigPermission(rawValue: word.lowercased()) { return permission }
                throw CtlFailure.arguments("\(word) is not a permission: use read, edit or publish")
            }
            guard let token = try await access.grant(Set(given), in: common.namespace, to: holder, note.write) else {
                return try done()
            }
            try show(["token": token], text: token + "\n")
        }
    }

    struct Revoke: ConfigLeaf {
        static let configuration = CommandConfiguration(
            commandName: "revoke", abstract: "Remove a holder's permissions in a namespace.")

        @Argument(help: "A person or program.") var holder: String
        @OptionGroup var note: Note
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            try await access.revoke(holder, in: common.namespace, note.write)
            try done()
        }
    }

    struct Grants: ConfigLeaf {
        static let configuration = CommandConfiguration(
            commandName: "grants", abstract: "List the grants of all namespaces.")

        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            try show(access.grants()) { grant in
                let namespaces = grant.permissions.map {
                    "\($0): \($1.map(\.rawValue).sorted().joined(separator: ","))"
                }
                return [grant.holder] + namespaces.sorted()
            }
        }
    }

    struct Open: ConfigLeaf {
        static let configuration = CommandConfiguration(
            commandName: "open", abstract: "Open a namespace to clients without a token again.")

        @OptionGroup var note: Note
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            try await access.open(namespace: common.namespace, note.write)
            try done()
        }
    }

    struct Keygen: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "keygen", abstract: "Create a key file for secrets.")

        @Argument(help: "The file to create; it must not exist.") var file: String
        @OptionGroup(visibility: .hidden) var global: GlobalOptions

        func run() throws {
            let line = ConfigKeyring.newKey() + "\n"
            do {
                try DiskFolder.create(fileAt: file, with: Array(line.utf8))
            } catch {
                throw CtlFailure(.error, "cannot \(error)")
            }
        }
    }
}
