import ApusText
import ArgumentParser
import Foundation

/// `apus server`. It has etcd's flags in Go's syntax, so they bypass ArgumentParser.
struct ServerCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "server",
        abstract: "Run a control-plane node that serves the etcd v3 API.",
        discussion: ServerHelp.text)

    @Argument(parsing: .captureForPassthrough, help: .hidden)
    var flags: [String] = []

    func run() async throws {
        let options: ServerOptions
        do {
            let arguments = try ServerArguments(flags)
            if arguments.wantsHelp { return print(ServerHelp.text, terminator: "") }
            if arguments.wantsVersion { return print(ServerHelp.version) }
            options = try ServerOptions(arguments, environment: ProcessInfo.processInfo.environment)
        } catch {
            printError(error)
            throw ExitCode.validationFailure
        }
        do {
            try await ServerProcess.run(options)
        } catch let error as CommandError {
            printError(error)
            throw error.isUsage ? ExitCode.validationFailure : .failure
        }
    }

    private func printError(_ error: CommandError) {
        StandardStream.error.print("apus server: \(error)")
    }
}
