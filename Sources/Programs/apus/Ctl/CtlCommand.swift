import ArgumentParser

/// `apus ctl`: etcdctl's commands and flags, in any order as etcdctl allows, so they bypass the outer parser.
struct CtlCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ctl",
        abstract: "Run etcdctl's commands against the control plane.",
        discussion: "`apus ctl --help` lists the commands.")

    @Argument(parsing: .captureForPassthrough, help: .hidden)
    var arguments: [String] = []

    func run() async throws {
        try await CtlProgram.run(arguments, root: CtlRoot.self)
    }
}
