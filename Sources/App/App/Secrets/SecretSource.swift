import ApusText
import Foundation

/// Reads secrets from `NAME` or `NAME_FILE`, and the plain variables of components from `NAME`.
///
/// No error quotes either variable of a secret, since a value may be in the wrong one.
package struct SecretSource: Sendable, Equatable {
    static let maxBytes: Int = 64 * 1024
    static let keyBytes: Int = 32
    /// The secrets and variables that a test has set, by name.
    @TaskLocal package static var testValues: [String: String] = [:]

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
        var source: SecretSource = SecretSource(testValues)
        source.usesPlaceholders = true
        return source
    }

    /// The source with which a program builds its components without running them.
    ///
    /// A required secret has its value, which `build` may parse, or else its placeholder. An optional one is never set,
    /// so that the declarations do not vary with the environment. The same holds for variables without and with a default.
    package var forDescribing: SecretSource {
        var source: SecretSource = self
        source.isDescribing = !usesPlaceholders
        return source
    }

    /// Returns the names of the secrets and variables for which `forDescribing` has found no value.
    func missing(_ secrets: [Secret], _ declared: [any AnyVariable]) -> [String] {
        guard isDescribing else { return [] }
        return secrets.filter { !$0.isOptional && (try? text($0.name)) == nil }.map(\.name)
            + declared.filter { $0.defaultText == nil && plainText($0.name).map($0.accepts) != true }.map { $0.name }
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

    func value<Value>(of variable: Variable<Value>) throws(AppError) -> Value {
        if isDescribing, let value = variable.defaultValue { return value }
        if let text = plainText(variable.name) {
            if let value = variable.value(of: text) { return value }
            guard isDescribing else { throw variable.error(for: text) }
        }
        if let value = variable.defaultValue { return value }
        guard isDescribing || usesPlaceholders else { throw Self.error(forMissing: variable) }
        return variable.placeholder
    }

    /// Throws one error that names all variables which are missing or invalid.
    func check(_ declared: [any AnyVariable]) throws(AppError) {
        let problems: Set<String> = problems(of: declared)
        guard problems.isEmpty else { throw .invalid(problems.sorted().joined(separator: "; ")) }
    }

    /// Reads the secrets once, so that a partition that starts later depends on no file, and checks the variables. One error
    /// names all that are wrong.
    mutating func load(_ secrets: [Secret], checking declared: [any AnyVariable]) throws(AppError) {
        var values: [String: SecretValue] = all
        var missing: Set<String> = []
        var problems: Set<String> = problems(of: declared)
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

    private func problems(of declared: [any AnyVariable]) -> Set<String> {
        var problems: Set<String> = []
        for variable in declared where !isDescribing {
            if let text = plainText(variable.name) {
                if !variable.accepts(text) { problems.insert(variable.error(for: text).description) }
            } else if variable.defaultText == nil, !usesPlaceholders {
                problems.insert(Self.error(forMissing: variable).description)
            }
        }
        return problems
    }

    private static func error(forMissing variable: any AnyVariable) -> AppError {
        let meaning: String = variable.description.isEmpty ? "" : " (\(variable.description))"
        return .invalid("\(variable.name) is missing: set it to \(variable.form)\(meaning)")
    }

    private func plainText(_ name: String) -> String? {
        variable(name)?.trimmingCharacters(in: .whitespacesAndNewlines)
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
