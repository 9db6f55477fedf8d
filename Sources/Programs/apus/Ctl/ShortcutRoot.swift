import ArgumentParser

/// The commands of `apus ctl` that also exist directly below `apus`, with the same flags and exit statuses.
///
/// They have a root of their own so that usage lines and errors show the form that the user typed.
struct ShortcutRoot: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apus", subcommands: [ConfigCommand.self, TopicCommand.self])

    /// Runs `command`. As with `apus ctl`, global flags may precede the subcommand in `arguments`.
    fileprivate static func forward(_ arguments: [String], to command: String) async throws {
        try await CtlProgram.run([command] + CtlArguments.normalized(arguments), root: Self.self)
    }
}

/// `apus config`, the short form of `apus ctl config`.
struct ConfigShortcut: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "config", abstract: ConfigCommand.configuration.abstract,
        discussion: "`apus config --help` lists the commands.")

    @Argument(parsing: .captureForPassthrough, help: .hidden)
    var arguments: [String] = []

    func run() async throws { try await ShortcutRoot.forward(arguments, to: "config") }
}

/// `apus topic`, the short form of `apus ctl topic`.
struct TopicShortcut: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "topic", abstract: TopicCommand.configuration.abstract,
        discussion: "`apus topic --help` lists the commands.")

    @Argument(parsing: .captureForPassthrough, help: .hidden)
    var arguments: [String] = []

    func run() async throws { try await ShortcutRoot.forward(arguments, to: "topic") }
}
