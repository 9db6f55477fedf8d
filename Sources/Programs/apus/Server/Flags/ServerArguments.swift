/// A command line as Go's flag package parses it: one dash or two, `--flag=value` or `--flag value`. A Boolean flag takes no
/// separate value. The last occurrence of a flag applies.
struct ServerArguments: Sendable, Equatable {
    private(set) var given = GivenValues()
    private(set) var configFile: String?
    private(set) var wantsHelp = false
    private(set) var wantsVersion = false

    /// - Throws: `CommandError` for an unknown flag, a missing value, or a word that is not a flag.
    init(_ words: [String]) throws(CommandError) {
        if let first = words.first, ["gateway", "grpc-proxy"].contains(first) {
            throw CommandError(
                "'\(first)' is not supported; use etcd's own program for it, which works with nodes of Apus")
        }
        var rest = words[...]
        while let next = rest.popFirst() {
            let word = Self.dashed(next)
            guard word.hasPrefix("-"), word != "-" else {
                throw CommandError("'\(word)' is not a flag; write Boolean flags as --flag=true")
            }
            if word == "--" {
                if let extra = rest.first { throw CommandError("'\(extra)' is not a flag") }
                return
            }
            let body = word.dropFirst(word.hasPrefix("--") ? 2 : 1)
            let parts = body.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            try take(String(parts[0]), parts.count > 1 ? String(parts[1]) : nil, &rest)
        }
    }

    /// Word processors turn two hyphens into a dash, with which no value starts.
    private static func dashed(_ word: String) -> String {
        let rest = word.drop { $0 == "\u{2013}" || $0 == "\u{2014}" }
        return rest.startIndex == word.startIndex ? word : "--\(rest)"
    }

    private mutating func take(_ name: String, _ inline: String?, _ rest: inout ArraySlice<String>) throws(CommandError)
    {
        switch name {
        case "h", "help": wantsHelp = true
        case "version": wantsVersion = true
        case ServerFlag.configFile: configFile = try value(of: name, inline, &rest)
        default:
            guard let flag = ServerFlag.byName[name] else { throw Self.unknown(name) }
            let isAlone = flag.kind == .truth || flag.kind == .anything
            let text = isAlone ? inline ?? "true" : try value(of: name, inline, &rest)
            given.set(flag, text, from: "--\(name)")
        }
    }

    private func value(
        of name: String, _ inline: String?, _ rest: inout ArraySlice<String>
    ) throws(CommandError) -> String {
        if let inline { return inline }
        guard let next = rest.popFirst() else { throw CommandError("--\(name) needs a value: --\(name)=…") }
        return next
    }

    private static func unknown(_ name: String) -> CommandError {
        let hint = ServerFlag.nearest(to: name).map { "; did you mean --\($0)?" } ?? ""
        return CommandError("--\(name) is not a flag of apus server\(hint) (`apus server --help` lists all)")
    }
}
