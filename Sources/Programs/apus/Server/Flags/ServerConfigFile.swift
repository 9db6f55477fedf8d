import ApusPrimitives
import ApusText
import Foundation
import Yams

/// Settings from a file, as etcd's --config-file: YAML (or JSON) whose keys are the names of the flags, with the TLS ones in
/// `client-transport-security` and `peer-transport-security`.
enum ServerConfigFile {
    static let maximumBytes = 1 << 20

    /// The keys of each section, and their flags.
    private static let sections: [String: [String: String]] = [
        "client-transport-security": [
            "cert-file": "cert-file", "key-file": "key-file", "client-cert-auth": "client-cert-auth",
            "trusted-ca-file": "trusted-ca-file", "ca-file": "trusted-ca-file", "auto-tls": "auto-tls",
            "allowed-cn": "client-cert-allowed-cn", "allowed-hostname": "client-cert-allowed-hostname",
            "client-cert-file": "client-cert-file", "client-key-file": "client-key-file",
        ],
        "peer-transport-security": [
            "cert-file": "peer-cert-file", "key-file": "peer-key-file", "client-cert-auth": "peer-client-cert-auth",
            "trusted-ca-file": "peer-trusted-ca-file", "ca-file": "peer-trusted-ca-file", "auto-tls": "peer-auto-tls",
            "allowed-cn": "peer-cert-allowed-cn", "allowed-hostname": "peer-cert-allowed-hostname",
            "client-cert-file": "peer-client-cert-file", "client-key-file": "peer-client-key-file",
            "skip-client-san-verification": "experimental-peer-skip-client-san-verification",
            // The sample files of etcd 3.2 to 3.4 have these keys in this section.
            "peer-cert-file": "peer-cert-file", "peer-key-file": "peer-key-file",
            "peer-client-cert-auth": "peer-client-cert-auth", "peer-trusted-ca-file": "peer-trusted-ca-file",
        ],
        "socket-options": ["reuse-port": "socket-reuse-port", "reuse-address": "socket-reuse-address"],
    ]

    /// - Throws: `CommandError`, which names the file and the key.
    static func read(_ path: String) throws(CommandError) -> GivenValues {
        let bytes: Data
        do {
            bytes = try Data(contentsOf: URL(filePath: path))
        } catch {
            throw CommandError("--config-file: '\(path)' cannot be read: \(ErrorText.reason(error))")
        }
        guard bytes.count <= maximumBytes else {
            throw CommandError("--config-file: '\(path)' has more than \(maximumBytes) bytes")
        }
        let text: String
        do {
            text = try TextFile.decode(bytes)
        } catch {
            throw CommandError("--config-file: '\(path)': \(error)")
        }
        // With the defaults, the member would start with an empty store, though its data may be elsewhere.
        guard text.contains(where: { !$0.isWhitespace }) else {
            throw CommandError("--config-file: '\(path)' is empty; to use the defaults, omit the flag")
        }
        return try parse(text, path: path)
    }

    static func parse(_ text: String, path: String) throws(CommandError) -> GivenValues {
        let root: Node?
        do {
            root = try Yams.compose(yaml: spaced(text))
        } catch {
            throw CommandError("--config-file: '\(path)' is not YAML: \(error)".replacing("\n", with: " "))
        }
        var given = GivenValues()
        given.isOfFile = true
        guard let root else { return given }
        guard case .mapping(let mapping) = root else {
            throw CommandError("--config-file: '\(path)' has no keys; write lines such as `name: infra0`")
        }
        for (key, node) in mapping {
            let name = (key.string ?? "").lowercased()
            if let section = sections[name] {
                try add(node, section: name, section, path: path, to: &given)
            } else {
                guard let flag = ServerFlag.byName[name] else { throw unknown(name, path) }
                try set(flag, node, key: name, path: path, in: &given)
            }
        }
        return given
    }

    private static func add(
        _ node: Node, section: String, _ keys: [String: String], path: String, to given: inout GivenValues
    ) throws(CommandError) {
        if case .scalar(let scalar) = node, scalar.string.isEmpty { return }
        guard case .mapping(let mapping) = node else { throw CommandError("\(section) in \(path) has no keys") }
        for (key, value) in mapping {
            let name = (key.string ?? "").lowercased()
            guard let flagName = keys[name], let flag = ServerFlag.byName[flagName] else {
                throw CommandError(
                    "\(section).\(name) in \(path) is not a setting; use one of \(keys.keys.sorted().joined(separator: ", "))"
                )
            }
            try set(flag, value, key: "\(section).\(name)", path: path, in: &given)
        }
    }

    private static func set(
        _ flag: ServerFlag, _ node: Node, key: String, path: String, in given: inout GivenValues
    ) throws(CommandError) {
        let text: String
        switch node {
        case .scalar(let scalar): text = scalar.tag.description == "tag:yaml.org,2002:null" ? "" : scalar.string
        // In etcd's file, log-outputs and cipher-suites are lists.
        case .sequence(let sequence): text = sequence.compactMap(\.string).joined(separator: ",")
        default: throw CommandError("\(key) in \(path) must be a single value")
        }
        // The file that comes with etcd has every key, most of them empty.
        if text.isEmpty || text == "null" || text == "~" { return }
        given.set(flag, flag.kind == .duration ? duration(text) : text, from: "\(key) in \(path)")
    }

    /// Normalizes white space for YAML, because copied text has no-break spaces, and editors insert tabs.
    private static func spaced(_ text: String) -> String {
        let text = text.replacing("\u{A0}", with: " ")
        return text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).map { line in
            let rest = line.drop { $0 == " " || $0 == "\t" }
            return line[..<rest.startIndex].replacing("\t", with: "  ") + rest
        }.joined(separator: "\n")
    }

    /// Etcd's file has durations as Go marshals them: nanoseconds.
    private static func duration(_ text: String) -> String {
        Int64(text) == nil ? text : "\(text)ns"
    }

    private static func unknown(_ name: String, _ path: String) -> CommandError {
        let hint = ServerFlag.nearest(to: name).map { "; did you mean \($0)?" } ?? ""
        return CommandError("\(name) in \(path) is not a setting\(hint)")
    }
}
