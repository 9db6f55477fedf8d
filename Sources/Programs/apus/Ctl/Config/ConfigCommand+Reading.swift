import ApusConfig
import ApusCoordination
import ApusPrimitives
import ArgumentParser
import Foundation

extension ConfigCommand {
    struct List: ConfigLeaf {
        static let configuration = CommandConfiguration(commandName: "list", abstract: "List the files of a namespace.")

        @Flag(help: "List all namespaces.") var all = false
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            try show(access.list(namespace: all ? nil : common.namespace)) { file in
                [
                    "\(file.path)", "version \(file.version)", file.isSecret ? "secret" : nil,
                    file.gray.map { "gray for \($0)" },
                ]
            }
        }
    }

    struct Show: ConfigLeaf {
        static let configuration = CommandConfiguration(
            commandName: "show", abstract: "Print the settings that an instance sees, with secrets masked.")

        @Argument(help: "The application.") var application: String
        @Option(name: .shortAndLong, help: "The environment.") var environment = ConfigScope.standard
        @Option(help: "Its ID.") var instance: String?
        @Option(help: "A tag of the instance; can be repeated.") var tag: [String] = []
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            let scope = ConfigScope(namespace: common.namespace, application: application, environment: environment)
            let items = try access.maskedSettings(of: scope, for: ConfigAudience(instance: instance, tags: Set(tag)))
            guard !items.isEmpty else { throw CtlFailure(.error, "\(scope) has no settings") }
            try show(items) { ["\($0.key)=\($0.value)"] }
        }
    }

    struct Get: ConfigFileLeaf {
        static let configuration = CommandConfiguration(
            commandName: "get", abstract: "Print a file, even a secret one.")

        @OptionGroup var target: Target
        @Option(help: "An earlier version.") var version: Int?
        @Flag(help: "Its draft.") var draft = false
        @Flag(help: "Print its canary release.") var gray = false
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            guard [version != nil, draft, gray].count(where: \.self) < 2 else {
                throw CtlFailure.arguments("use only one of --version, --draft and --gray")
            }
            let file: ConfigFile? =
                if let version { try await access.file(path, version: version) } else if draft { nil } else {
                    try gray ? access.grayFile(path) : access.file(path)
                }
            if let file, file.isBinary {
                return try global.output().show(
                    nil, json: { try ConfigLayout.encode(["base64": Data(file.bytes)]).text },
                    simple: { $0.bytes += file.bytes })
            }
            let text: String? = try await draft ? access.draft(of: path)?.text : file?.text
            guard let text else {
                throw CtlFailure(
                    .error, "there is no \(draft ? "draft of" : gray ? "canary release of" : "file") \(path)")
            }
            try show(["text": text], text: text)
        }
    }

    struct Diff: ConfigFileLeaf {
        static let configuration = CommandConfiguration(
            commandName: "diff", abstract: "Compare a published file with a local one or its draft, or two versions.")

        @OptionGroup var target: Target
        @Argument(help: "A local file, or - for the standard input; without one, the draft.") var file: String?
        @Option(help: "The older version (0: before the first).") var from: Int?
        @Option(help: "The newer version.") var to: Int?
        @OptionGroup var input: Input
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            let differences =
                switch (file, from, to) {
                case (let file?, nil, nil): try await access.diff(path, to: input.read(file, for: path).text)
                case (nil, let from?, let to?): try await access.diff(path, from: from, to: to)
                case (nil, nil, nil): try await access.diffDraft(of: path)
                default: throw CtlFailure.arguments("give either a file, or both --from and --to")
                }
            let lines = differences.flatMap { change in
                [change.old.map { "- \(change.key): \($0)\n" }, change.new.map { "+ \(change.key): \($0)\n" }]
            }
            try show(differences, text: lines.compactMap(\.self).joined())
        }
    }

    struct History: ConfigFileLeaf {
        static let configuration = CommandConfiguration(
            commandName: "history", abstract: "List the versions of a file, newest first.")

        @OptionGroup var target: Target
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            let records = try await access.history(of: path)
            guard !records.isEmpty else { throw CtlFailure(.error, "there is no file \(path)") }
            try show(records, columns: \.columns)
        }
    }

    struct Audit: ConfigLeaf {
        static let configuration = CommandConfiguration(
            commandName: "audit", abstract: "List who changed what in a namespace, newest first.")

        @Option(help: "The maximum number of records.") var limit = 100
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            try await show(access.audit(of: common.namespace, limit: limit), columns: \.columns)
        }
    }
}

extension ConfigRecord {
    fileprivate var columns: [String?] {
        let time = Date(timeIntervalSince1970: Double(unixMilliseconds) / 1_000).ISO8601Format()
        return [
            version.map { "\($0)" } ?? "-", time, author, action.rawValue, subject,
            note.isEmpty ? nil : note.debugDescription,
        ]
    }
}
