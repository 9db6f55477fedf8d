import ApusGRPC
import ApusPrimitives
import ApusText
import ArgumentParser
import Foundation

/// Why a command failed, with etcdctl's exit statuses.
struct CtlFailure: Error {
    enum Status: Int32 {
        case error = 1
        case badConnection = 2
        case invalidInput = 3
        case badFeature = 4
        case interrupted = 5
        case badArguments = 128
    }

    var status: Int32
    /// Empty if the error was already printed.
    var message: String

    init(_ status: Status, _ message: String) {
        self.status = status.rawValue
        self.message = message
    }

    init(exitStatus: Int32) {
        status = exitStatus
        message = "exit status \(exitStatus)"
    }

    /// Creates the failure for unwritable output. A closed pipe ends the command silently, with the status of SIGPIPE.
    init(writing error: any Error) {
        let cause = (error as NSError).userInfo[NSUnderlyingErrorKey] as? NSError
        let code = cause.map { Int32($0.code) } ?? EIO
        status = code == EPIPE ? 128 + SIGPIPE : Status.error.rawValue
        message = code == EPIPE ? "" : "cannot write the output: \(String(cString: strerror(code)))"
    }

    static func arguments(_ message: String) -> CtlFailure { CtlFailure(.badArguments, message) }

    /// A member returned an error, or could not be reached.
    init(_ status: Status = .error, _ error: GRPCError) { self.init(status, error.explained) }
}

/// Runs a command line, and throws its exit status as an `ExitCode` if it fails.
enum CtlProgram {
    static func run(_ arguments: [String], root: (some ParsableCommand).Type) async throws {
        let program = root.configuration.commandName ?? "apus"
        let words = CtlArguments.normalized(arguments)
        let path: String = Self.path(words, below: root.configuration)
        if let name = words.first, !name.hasPrefix("-"), name != "help", path.isEmpty {
            printError("unknown command \"\(name)\" for \"\(program)\"\nRun '\(program) --help' for usage.")
            throw ExitCode(CtlFailure.Status.error.rawValue)
        }
        do {
            var command = try root.parseAsRoot(words)
            if var command = command as? any AsyncParsableCommand {
                try await command.run()
            } else {
                try command.run()
            }
        } catch let failure as CtlFailure {
            if !failure.message.isEmpty { printError(failure.message) }
            throw ExitCode(failure.status)
        } catch let error as GRPCError {
            printError(error.explained)
            throw ExitCode((error.isOfLogin ? CtlFailure.Status.badConnection : .error).rawValue)
        } catch {
            guard root.exitCode(for: error) != .success else { return print(root.fullMessage(for: error)) }
            let message: String = (error as? any ExplainableError)?.explanation ?? root.message(for: error)
            printError("\(message)\nRun '\(program) \(path)--help' for usage.")
            // An invalid flag has a different exit status than an invalid argument.
            let isOfFlag = ["Unknown option", "Missing value", "The value"].contains(where: message.hasPrefix)
            throw ExitCode((isOfFlag ? CtlFailure.Status.error : .badArguments).rawValue)
        }
    }

    /// Returns the subcommand path for the hint about `--help`.
    private static func path(_ words: [String], below root: CommandConfiguration) -> String {
        var (path, commands) = ("", root.subcommands)
        for word in words {
            guard let next = commands.first(where: { $0.configuration.commandName == word }) else { break }
            path += word + " "
            commands = next.configuration.subcommands
        }
        return path
    }

    private static func printError(_ message: String) {
        StandardStream.error.print("Error: \(message)")
    }
}

extension GRPCError {
    /// One line for the user: the member's message, or why none could be reached.
    var explained: String {
        switch reach {
        // Go prints errors that are not etcd's own in this form.
        case .answered where !message.hasPrefix("etcdserver: "): return "rpc error: code = \(goName) desc = \(message)"
        case .answered: return message
        case .notSent where code == .invalidArgument:
            return cause.map { "\(message): \(ErrorText.describe($0))" } ?? message
        default:
            let reason: String = cause.map { " (\(ErrorText.reason($0)))" } ?? ""
            return code == .deadlineExceeded ? "the command timed out\(reason)" : message + reason
        }
    }

    private var goName: String {
        if code == .cancelled { return "Canceled" }
        return code == .ok ? code.name : code.name.split(separator: "_").map(\.capitalized).joined()
    }

    /// Whether the login failed: unknown user or wrong password.
    var isOfLogin: Bool { reach == .answered && message.contains(": authentication failed, ") }
}
