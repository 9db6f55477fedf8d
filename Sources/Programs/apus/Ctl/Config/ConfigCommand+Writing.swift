import ApusConfig
import ApusCoordination
import ArgumentParser

extension ConfigCommand {
    struct SetItem: ConfigFileLeaf {
        static let configuration = CommandConfiguration(
            commandName: "set", abstract: "Set one item of a properties file.")

        @OptionGroup var target: Target
        @Argument(help: "The key.") var item: String
        @Argument(help: "The value (after -- if it begins with -); without one, the standard input.") var value: String?
        @Flag(help: "Encrypt the file from now on.") var secret = false
        @OptionGroup var change: Change
        @OptionGroup var input: Input
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            var text = try value ?? input.read("-", as: .text).text
            if value == nil, text.last?.isNewline == true { text.removeLast() }
            try await show(version: access.set(item, to: text, in: path, secret: secret, change.write))
        }
    }

    struct UnsetItem: ConfigFileLeaf {
        static let configuration = CommandConfiguration(
            commandName: "unset", abstract: "Remove one item from a properties file.")

        @OptionGroup var target: Target
        @Argument(help: "The key.") var item: String
        @OptionGroup var change: Change
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            try await show(version: access.set(item, to: nil, in: path, change.write))
        }
    }

    struct Draft: ConfigFileLeaf {
        static let configuration = CommandConfiguration(
            commandName: "draft", abstract: "Check a file and save it as a draft.")

        @OptionGroup var target: Target
        @Argument(help: "A local file, or - for the standard input.") var file: String
        @Flag(help: "Encrypt the file from now on.") var secret = false
        @OptionGroup var change: Change
        @OptionGroup var input: Input
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            try await access.saveDraft(input.read(file, for: path).text, of: path, secret: secret, change.write)
            try done()
        }
    }

    struct Discard: ConfigFileLeaf {
        static let configuration = CommandConfiguration(commandName: "discard", abstract: "Discard a draft.")

        @OptionGroup var target: Target
        @OptionGroup var change: Change
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            try await access.discardDraft(of: path, change.write)
            try done()
        }
    }

    struct Publish: ConfigFileLeaf {
        static let configuration = CommandConfiguration(
            commandName: "publish",
            abstract: "Publish a file or its draft: to all instances, or as a canary (gray) release.")

        @OptionGroup var target: Target
        @Argument(help: "A local file, or - for the standard input; without one, the draft.") var file: String?
        @Option(help: "Only to instances with this tag; can be repeated.") var tag: [String] = []
        @Option(help: "Only to this instance; can be repeated.") var instance: [String] = []
        @Option(help: "Only to this percentage of the instances.") var percent: Int?
        @Flag(help: "Encrypt the file from now on.") var secret = false
        @OptionGroup var change: Change
        @OptionGroup var input: Input
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            let isGray = !tag.isEmpty || !instance.isEmpty || percent != nil
            let rule = isGray ? GrayRule(tags: Set(tag), instances: Set(instance), percent: percent ?? 0) : nil
            if let file {
                return try await show(
                    version: access.publish(
                        input.read(file, for: path, needsText: false), to: path, secret: secret, gray: rule,
                        change.write))
            }
            guard !secret else {
                throw CtlFailure.arguments("--secret needs a file; for a draft, pass it to `config draft`")
            }
            try await show(version: access.publishDraft(of: path, gray: rule, change.write))
        }
    }

    struct Promote: ConfigFileLeaf {
        static let configuration = CommandConfiguration(
            commandName: "promote", abstract: "Promote a canary release to all instances.")

        @OptionGroup var target: Target
        @OptionGroup var change: Change
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            try await show(version: access.promoteGray(path, change.write))
        }
    }

    struct Abort: ConfigFileLeaf {
        static let configuration = CommandConfiguration(commandName: "abort", abstract: "Abort a canary release.")

        @OptionGroup var target: Target
        @OptionGroup var change: Change
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws { try await show(version: access.abortGray(path, change.write)) }
    }

    struct Rollback: ConfigFileLeaf {
        static let configuration = CommandConfiguration(
            commandName: "rollback", abstract: "Publish an earlier version again.")

        @OptionGroup var target: Target
        @Argument(help: "The version, as in `config history`.") var version: Int
        @OptionGroup var change: Change
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            try await show(version: access.rollback(path, to: version, change.write))
        }
    }

    struct Delete: ConfigFileLeaf {
        static let configuration = CommandConfiguration(
            commandName: "delete", abstract: "Delete a file; its history is kept.")

        @OptionGroup var target: Target
        @OptionGroup var change: Change
        @OptionGroup var common: Common

        func run(_ access: ConfigAccess) async throws {
            try await access.delete(path, change.write)
            try done()
        }
    }
}
