import ApusConsole
import ApusPrimitives
import ApusText
import ArgumentParser
import Foundation

struct ConsoleAccessOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The address of the console.",
            discussion: "Environment: APUS_CONSOLE. Default: http://127.0.0.1:\(ConsoleSettings.usualPort).",
            valueName: "address"))
    var console: String?
    @Option(
        help: ArgumentHelp(
            "A file with the console's token.", discussion: "Or the token itself in APUS_CONSOLE_TOKEN.",
            valueName: "path"))
    var tokenFile: String?
    @Option(name: [.long, .customShort("o")], help: "The output format.")
    var format = OutputFormat.text

    func client() throws -> ConsoleClient {
        let address = console ?? Self.variable("APUS_CONSOLE") ?? String(ConsoleSettings.usualPort)
        let token = try Self.token(file: tokenFile, variable: "APUS_CONSOLE_TOKEN")
        do { return try ConsoleClient(address, token: token) } catch { throw ValidationError("--console: \(error)") }
    }

    /// The token is never a flag's value, because other users can read a command line.
    static func token(file: String?, variable name: String) throws -> String? {
        let text = try file.map { path in
            do {
                return try TextFile.decode(Data(contentsOf: URL(filePath: path)))
            } catch {
                throw CommandError("cannot read the token in \(path): \(ErrorText.reason(error))")
            }
        }
        guard let token = (text ?? variable(name))?.trimmed else { return nil }
        guard !token.isEmpty, token.utf8.allSatisfy({ (0x21...0x7E).contains($0) }) else {
            throw CommandError("\(file ?? name) must hold a token: one word of ASCII characters")
        }
        return token
    }

    /// Writes unbuffered, so that a pipe gets each line immediately. A closed pipe, as with `head`, is not a failure.
    static func print(_ lines: [String]) throws {
        guard !lines.isEmpty else { return }
        do {
            try FileHandle.standardOutput.write(contentsOf: Data((lines.joined(separator: "\n") + "\n").utf8))
        } catch {
            guard errno == EPIPE else {
                throw CommandError("cannot write the output: \(String(cString: strerror(errno)))")
            }
            throw ExitCode.success
        }
    }

    static func duration(_ text: String, flag: String) throws -> Duration {
        guard let duration = GoDuration.parse(text), duration > .zero else {
            throw ValidationError("\(flag): '\(text)' is not a duration such as 250ms, 30s or 6h")
        }
        return duration
    }

    private static func variable(_ name: String) -> String? {
        ProcessInfo.processInfo.environment[name].flatMap { $0.isEmpty ? nil : $0 }
    }
}

extension OutputFormat: ExpressibleByArgument {}
