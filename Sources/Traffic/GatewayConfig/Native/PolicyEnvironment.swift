import ApusDocuments
import ApusTraffic
import Foundation

/// Replaces `${env:NAME}` and `${env:NAME:-default}` in values of the native format. The result is not parsed as YAML.
struct PolicyEnvironment {
    private static let prefix: String = "env:"

    private let variables: [String: String] = ProcessInfo.processInfo.environment

    func expand(_ document: PolicyNode) throws -> PolicyNode {
        try document.replacingTexts { node, keys in
            // Leave header values to `HeaderSyntax`, so that a `$` from the environment cannot begin a variable.
            let isHeader =
                keys.count >= 3 && ["requestHeaders", "responseHeaders"].contains(keys[keys.count - 3])
                && ["set", "add"].contains(keys[keys.count - 2])
            let text = try node.string()
            // An `x-` key only holds anchors; their values are replaced where they are used.
            guard !isHeader, keys.first?.hasPrefix("x-") != true else { return text }
            let template = try HeaderTemplate(dollars: text) { name, isUsed in
                try value(of: name, isUsed: isUsed, at: node).map { [HeaderTemplate.Part.text($0)] }
            }
            return template.constant ?? text
        }
    }

    /// Returns nil if `reference`, the text between the braces, does not name the environment.
    func value(of reference: String, isUsed: Bool, at node: PolicyNode) throws -> String? {
        guard reference.hasPrefix(Self.prefix) else { return nil }
        guard isUsed else { return "" }
        let rest = reference.dropFirst(Self.prefix.count)
        let separator = rest.firstRange(of: ":-")
        let name = String(rest[..<(separator?.lowerBound ?? rest.endIndex)])
        if let separator, variables[name, default: ""].isEmpty { return String(rest[separator.upperBound...]) }
        guard let value = variables[name] else {
            throw node.error(
                "the environment variable \(name.debugDescription) is not set; set it, or give a default as in "
                    + "${env:NAME:-default}")
        }
        return value
    }
}
