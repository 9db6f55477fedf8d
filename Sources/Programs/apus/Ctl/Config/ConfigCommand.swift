import ApusConfig
import ApusCoordination
import ApusPrimitives
import ApusText
import ArgumentParser
import Foundation

struct ConfigCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "config", abstract: "Manage the live configuration of services.",
        discussion: """
              apus config import ./settings                       publish a directory of files
              apus config set order limit 200 -m "for the sale"   change one item
              apus config publish order/db.yml db.yml --percent 10
              apus config promote order/db.yml
              apus config show order -e prod                      what an instance sees
            """,
        subcommands: [
            List.self, Show.self, Get.self, SetItem.self, UnsetItem.self, Draft.self, Discard.self, Diff.self,
            Publish.self,
            Promote.self, Abort.self, Delete.self, History.self, Rollback.self, Audit.self, Import.self, Export.self,
            Schema.self, Grant.self, Revoke.self, Grants.self, Open.self, Keygen.self,
        ])

    struct Common: ParsableArguments {
        @Option(name: .shortAndLong, help: "The namespace.") var namespace = ConfigScope.standard
        @Option(help: "Act with this token's permissions, not as an administrator (APUSCTL_CONFIG_TOKEN).") var token:
            String?
        @Option(help: "The keys of secret files (APUSCTL_CONFIG_KEY_FILE).") var keyFile: String?
        @OptionGroup(title: "Global options") var global: GlobalOptions
    }

    struct Target: ParsableArguments {
        @Argument(help: "application/name, such as order/db.yml; an application alone is its application.properties.")
        var path: String
        @Option(name: .shortAndLong, help: "The environment.") var environment = ConfigScope.standard
    }

    struct Note: ParsableArguments {
        @Option(name: .shortAndLong, help: "The reason, for the audit log.") var message = ""

        var write: ConfigWrite { ConfigWrite(note: message) }
    }

    struct Input: ParsableArguments {
        @Option(help: "The encoding of the input, such as windows-1252 or latin1.", transform: TextEncoding.named)
        var encoding: TextEncoding = .utf8

        func read(_ file: String, as format: ConfigFormat, needsText: Bool = true) throws -> ConfigFileContent {
            do {
                return try LocalFile.content(at: file, format: format, encoding: encoding, needsText: needsText)
            } catch {
                throw CtlFailure(.invalidInput, "\(file): \(ErrorText.reason(error))")
            }
        }

        /// Reads the new content of `path`. Nearly any text passes for properties, so a file of another format would be
        /// misread.
        func read(_ file: String, for path: ConfigPath, needsText: Bool = true) throws -> ConfigFileContent {
            let (given, wanted) = (ConfigFormat(fileName: file), ConfigFormat(fileName: path.name))
            guard given == .text || given == wanted || wanted == .text else {
                throw CtlFailure.arguments(
                    "\(file) is \(given), but \(path) is \(wanted); name the file, as in \(path.scope.application)/\(URL(filePath: file).lastPathComponent)"
                )
            }
            return try read(file, as: wanted, needsText: needsText)
        }
    }

    struct Change: ParsableArguments {
        @OptionGroup var note: Note
        @Option(help: "Fail unless the file is at this version (0: it must not exist).") var expect: Int?

        var write: ConfigWrite { ConfigWrite(note: note.message, expecting: expect) }
    }
}

protocol ConfigLeaf: StoreLeaf {
    var common: ConfigCommand.Common { get }

    func run(_ access: ConfigAccess) async throws
}

extension ConfigLeaf {
    var global: GlobalOptions { common.global }

    func run(_ session: CtlStoreSession) async throws {
        guard [.simple, .json].contains(session.output.format) else {
            throw CtlFailure(.badFeature, "\(session.output.format) not supported as output format")
        }
        let environment = ProcessInfo.processInfo.environment
        do {
            let keyring = try (common.keyFile ?? environment["APUSCTL_CONFIG_KEY_FILE"]).map {
                try ConfigKeyring(file: $0)
            }
            let manager = ConfigManager(store: session.store, keyring: keyring, logger: .quiet)
            try await manager.refresh()
            let name = session.user ?? environment["USER"] ?? NSUserName()
            let token = common.token ?? environment["APUSCTL_CONFIG_TOKEN"]
            try await run(token.map { manager.access(token: $0, name: name) } ?? manager.administrator(name))
        } catch let error as ConfigError {
            throw CtlFailure(error.code == .invalid ? .invalidInput : .error, error.description)
        } catch let error as CoordinationError {
            throw CtlFailure(error)
        }
    }

    /// Prints `text`, or `value` for `-w json`.
    func show(_ value: some Encodable, text: String) throws {
        try global.output().show(
            nil, json: { try ConfigLayout.encode(value).text }, simple: { $0.line(text, terminator: "") })
    }

    func show<Row: Encodable>(_ rows: [Row], columns: (Row) -> [String?]) throws {
        try show(rows, text: rows.map { columns($0).compactMap(\.self).joined(separator: "\t") + "\n" }.joined())
    }

    func done() throws { try show(["ok": true], text: "OK\n") }
}

protocol ConfigFileLeaf: ConfigLeaf {
    var target: ConfigCommand.Target { get }
}

extension ConfigFileLeaf {
    var path: ConfigPath {
        let names = target.path.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        let scope = ConfigScope(namespace: common.namespace, application: names[0], environment: target.environment)
        return ConfigPath(scope, names.count > 1 ? names[1] : "application.properties")
    }

    func show(version: Int) throws { try show(["version": version], text: "\(path) is at version \(version)\n") }
}
