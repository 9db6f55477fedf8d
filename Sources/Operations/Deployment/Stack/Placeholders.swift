import ApusDocuments
import Foundation

/// Fills in the `${name}`s of a file. `$${` stands for `${`.
struct Placeholders {
    /// Examples of valid placeholders, for error messages.
    let examples: String
    /// The environment that commands inherit, and the fallback for the names that `value` does not know.
    let environment: [String: String]
    let value: (_ name: String) throws -> String?

    /// - Parameter isForShell: leaves the names that `value` does not know to the shell.
    func fill(_ node: PolicyNode, isForShell: Bool = false) throws -> String {
        let text = try node.string()
        guard !text.utf8.contains(0) else { throw node.error("has a zero byte") }
        return try text.replacing(/(\$?)\$\{([A-Za-z0-9_.\-]+)\}/) { match in
            let name = String(match.2)
            if !match.1.isEmpty { return "${\(name)}" }
            if let known = try value(name) { return known }
            if isForShell, !name.contains(".") { return String(match.0) }
            guard let inherited = environment[name] else {
                throw node.error(
                    "${\(name)} is neither a variable of the environment nor a placeholder like \(examples)")
            }
            return inherited
        }
    }

    /// Parses a list as a program with its arguments, and a string as a script for `sh -c`.
    func command(_ node: PolicyNode, variables: [String: String] = [:], directory: String) throws -> ProcessCommand {
        let environment = environment.merging(variables) { $1 }
        let own = Placeholders(examples: examples, environment: environment, value: value)
        let words =
            node.isScalar
            ? ["/bin/sh", "-c", Self.script(try fill(node, isForShell: true))]
            : try node.list().map { try own.fill($0) }
        guard let program = words.first, !program.isEmpty, !(node.isScalar && words[2].isEmpty) else {
            throw node.error("the command is empty")
        }
        return ProcessCommand(program, Array(words.dropFirst()), environment: environment, directory: directory)
    }

    /// Runs a single program with `exec`, or the shell would die at the first SIGTERM and get the program's faults.
    private static func script(_ text: String) -> String {
        let text = text.trimmingCharacters(in: .whitespacesAndNewlines)
        let first = text.prefix { !$0.isWhitespace }
        let isSingle =
            !first.isEmpty && !first.contains("=") && !shellWords.contains(first)
            && !text.replacing(">&", with: "").contains { ";&|(`\n".contains($0) }
        return isSingle ? "exec \(text)" : text
    }

    /// The shell's builtins and keywords, which `exec` cannot run.
    private static let shellWords: Set<Substring> = [
        "!", ".", ":", "cd", "command", "eval", "exec", "exit", "export", "kill", "read", "set", "trap", "type",
        "ulimit", "umask", "wait",
    ]

    func url(_ node: PolicyNode) throws -> String {
        let text = try fill(node)
        guard let url = URL(string: text), ["http", "https"].contains(url.scheme), url.host()?.isEmpty == false else {
            throw node.error("expected a URL that begins with http:// or https://, found '\(text)'")
        }
        return text
    }
}

extension PolicyNode {
    var folder: String { URL(filePath: file).standardizedFileURL.deletingLastPathComponent().path }

    func duration(in range: ClosedRange<Duration>) throws -> Duration {
        let duration = try duration()
        guard range.contains(duration) else {
            throw error("expected \(range.lowerBound.text) to \(range.upperBound.text)")
        }
        return duration
    }
}
