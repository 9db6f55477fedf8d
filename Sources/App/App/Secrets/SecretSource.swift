import ApusText
import Foundation

/// Reads secrets from `NAME` or `NAME_FILE`. No error quotes either variable, since a value may be in the wrong one.
package struct SecretSource: Sendable, Equatable {
    static let maxBytes: Int = 64 * 1024
    static let keyBytes: Int = 32
    @TaskLocal package static var testValues: [Secret: String] = [:]

    /// Nil stands for the environment of this process.
    private var variables: [String: SecretValue]?
    private var usesPlaceholders: Bool = false
    /// Whether a program builds its components only to learn what they declare.
    private var isDescribing: Bool = false

    package init(_ variables: [String: String]? = nil) { self.variables = variables?.mapValues(SecretValue.init) }

    /// The secrets in the variables that commands read.
    package static var current: SecretSource { SecretSource(AppVariables.current.values) }

    /// The source of tests, which ignores the environment.
    package static var placeholders: SecretSource {
        var source: SecretSource = SecretSource(Dictionary(testValues.map { ($0.name, $1) }, uniquingKeysWith: min))
        source.usesPlaceholders = true
        return source
    }

    /// The source with which a program builds its components without running them.
    ///
    /// A required secret has its value, which `build` may parse, or else its placeholder. An optional one is never set,
    /// so that the declarations do not vary with the environment.
    package var forDescribing: SecretSource {
        var source: SecretSource = self
        source.isDescribing = !usesPlaceholders
        return source
    }

    /// Returns the names of the secrets for which `forDescribing` has found no value.
    func missing(_ secrets: [Secret]) -> [String] {
        secrets.filter { isDescribing && !$0.isOptional && (try? text($0.name)) == nil }.map(\.name)
    }

    /// Returns a value without its final line breaks, or nil if both variables are unset or empty.
    package func text(_ name: String) throws(AppError) -> String? {
        guard let path = variable("\(name)_FILE") else { return variable(name) }
        guard variable(name) == nil else { throw .invalid("both \(name) and \(name)_FILE are set, so unset one") }
        func invalid(_ problem: String) -> AppError { .invalid("\(name)_FILE: the file \(problem)") }
        let bytes: [UInt8]?
        do { bytes = try TextFile.bytes(at: path, maxBytes: Self.maxBytes) } catch {
            throw invalid("cannot be read: \(error)")
        }
        guard let bytes else { throw invalid("has more than \(Self.maxBytes) bytes") }
        guard let text = try? TextFile.decode(bytes) else { throw invalid("is not text, so encode it with `base64`") }
        guard let value = Self.content(of: text) else { throw invalid("is empty") }
        return value
    }

    func key(_ name: String) throws(AppError) -> [UInt8]? {
        guard let text = try text(name) else { return nil }
        guard let key = Data(base64Encoded: text.filter { !$0.isWhitespace }), key.count == Self.keyBytes else {
            throw .invalid("\(name) is not \(Self.keyBytes) bytes in Base64, as `openssl rand -base64 32` prints them")
        }
        return Array(key)
    }

    func value(of secret: Secret) throws(AppError) -> SecretValue? {
        if isDescribing { return secret.isOptional ? nil : SecretValue((try? text(secret.name)) ?? secret.placeholder) }
        let placeholder: String? = usesPlaceholders && !secret.isOptional ? secret.placeholder : nil
        return (try text(secret.name) ?? placeholder).map(SecretValue.init)
    }

    /// Reads the secrets once, so that a partition that starts later depends on no file. One error names all that are wrong.
    mutating func load(_ secrets: [Secret]) throws(AppError) {
        var values: [String: SecretValue] = all
        var missing: Set<String> = []
        var problems: Set<String> = []
        for secret in secrets {
            do {
                values[secret.name] = try value(of: secret)
                if values[secret.name] == nil, !secret.isOptional { missing.insert(secret.name) }
            } catch {
                problems.insert(error.description)
            }
            values["\(secret.name)_FILE"] = nil
        }
        if !missing.isEmpty {
            problems.insert("missing secrets: \(missing.sorted().joined(separator: ", ")) (set NAME or NAME_FILE)")
        }
        guard problems.isEmpty else { throw .invalid(problems.sorted().joined(separator: "; ")) }
        variables = values
    }

    private var all: [String: SecretValue] { variables ?? SecretSource(ProcessInfo.processInfo.environment).all }

    private func variable(_ name: String) -> String? { Self.content(of: all[name]?.reveal() ?? "") }

    /// Other white space is kept, because it may be part of a password.
    private static func content(of text: String) -> String? {
        var bytes: [UInt8] = Array(text.utf8)
        while bytes.last == UInt8(ascii: "\n") || bytes.last == UInt8(ascii: "\r") { bytes.removeLast() }
        return text.allSatisfy(\.isWhitespace) ? nil : String(decoding: bytes, as: UTF8.self)
    }
}
