/// Rewrites etcdctl's flag syntax into the one that ArgumentParser reads.
enum CtlArguments {
    private static let withValue: Set<String> = [
        "--endpoints", "--cacert", "--cert", "--key", "--user", "--password", "--write-out", "-w", "--command-timeout",
        "--dial-timeout", "--keepalive-time", "--keepalive-timeout", "--broker",
    ]
    private static let switches: Set<String> = [
        "auto-compact", "auto-defrag", "cluster", "count-only", "debug", "detail", "from-key", "hex", "ignore-lease",
        "ignore-value", "insecure-discovery", "insecure-skip-tls-verify", "insecure-transport", "interactive", "keys",
        "keys-only", "learner", "listen", "mark-compacted", "no-password", "once", "physical", "prefix", "prev-kv",
        "print-value-only",
        "progress-notify", "range", "skip-hash-check",
    ]

    /// Moves leading flags after the subcommand and its arguments, and turns `--flag=true` into `--flag`.
    static func normalized(_ arguments: [String]) -> [String] {
        var leading: [String] = []
        var rest = arguments[...]
        while let word = rest.first, word.hasPrefix("-"), word != "--", word != "-h", word != "--help" {
            leading.append(rest.removeFirst())
            if withValue.contains(word), let value = rest.first {
                leading.append(value)
                rest.removeFirst()
            }
        }
        let end = rest.firstIndex(of: "--") ?? rest.endIndex
        let flags = rest[..<end].flatMap(plain) + leading.flatMap(plain)
        // For `watch`, the words after `--` become `--exec` values, which separates the program from the keys.
        guard rest.first == "watch" else { return flags + rest[end...] }
        return flags + rest[end...].dropFirst().flatMap { ["--exec", $0] }
    }

    private static func plain(_ word: String) -> [String] {
        guard word.hasPrefix("--"), let equals = word.firstIndex(of: "=") else { return [word] }
        let name = String(word[word.index(word.startIndex, offsetBy: 2)..<equals])
        let value = String(word[word.index(after: equals)...])
        // ArgumentParser takes `--flag=` for a flag whose value was forgotten.
        guard switches.contains(name) else { return value.isEmpty ? ["--\(name)", ""] : [word] }
        switch value.lowercased() {
        case "true", "t", "1": return ["--\(name)"]
        case "false", "f", "0": return name == "interactive" ? ["--no-interactive"] : []
        default: return [word]
        }
    }
}

extension [String] {
    /// Returns the argument of a command that takes exactly one, or fails with etcdctl's `message`.
    func only(or message: String) throws -> String {
        guard count == 1 else { throw CtlFailure.arguments(message) }
        return self[0]
    }
}
