public import ApusCoordination
public import ApusJSON
import ApusKV
import ApusPrimitives

/// The live settings of a program's services, for an operator to see and to change. Each change records its author.
public final class OperatorSettings: Sendable {
    /// Validates the text of a setting, and returns an error message, or nil if it is valid.
    public typealias Check = @Sendable (_ key: String, _ text: String) -> String?

    /// A setting as it is now.
    public struct Setting: Codable, Sendable, Equatable {
        /// `ConfigCenter.namespace`.
        public let namespace: String
        public let key: String
        public let value: String
        public let defaultValue: String

        enum CodingKeys: String, CodingKey {
            case namespace, key, value
            case defaultValue = "default"
        }
    }

    private struct RegisteredCenter {
        let center: ConfigCenter
        let check: Check
    }

    private static let maximumReasonBytes = 1_000

    private let registered = Locked<[String: RegisteredCenter]>([:])

    public init() {}

    /// Adds a service's settings. Only the first center of a namespace is kept. The caller runs it.
    public func add(_ center: ConfigCenter, check: @escaping Check = { _, _ in nil }) {
        registered.withLock {
            $0[center.namespace] = $0[center.namespace] ?? RegisteredCenter(center: center, check: check)
        }
    }

    /// All settings, sorted by namespace and key.
    public var settings: [Setting] {
        centers.flatMap { center in center.entries.map { Setting($0, in: center.namespace) } }
    }

    /// - Throws: `Problem` 404 for an undeclared setting or 422 for an invalid value; the store's errors.
    public func set(_ key: String, in namespace: String, to value: JSONValue, by author: String) async throws -> Setting
    {
        try await write(Self.text(of: value), to: key, in: namespace, note: SignedNote(reason: "", author: author))
    }

    /// - Throws: `Problem` 404 for a setting that is not declared; the store's errors.
    public func reset(_ key: String, in namespace: String, by author: String) async throws -> Setting {
        try await write(nil, to: key, in: namespace, note: SignedNote(reason: "", author: author))
    }

    var centers: [ConfigCenter] { registered.withLock { $0 }.sorted { $0.key < $1.key }.map(\.value.center) }

    func center(of scope: ConfigScope) -> ConfigCenter? {
        registered.withLock { $0[scope.application]?.center }.flatMap { $0.scope == scope ? $0 : nil }
    }

    /// - Parameter text: nil for the default.
    @discardableResult
    func write(
        _ text: String?, to key: String, in namespace: String, expecting: Revision? = nil, note: SignedNote
    ) async throws -> Setting {
        guard let target = registered.withLock({ $0[namespace] }) else { throw Problem.notFound("Unknown namespace.") }
        if let text, let message = target.check(key, text), target.center.value(for: key) != nil {
            throw Problem.unprocessable("Invalid value for \(key): \(message).", field: "value")
        }
        guard note.reason.utf8.count <= Self.maximumReasonBytes else {
            throw Problem.unprocessable("The reason has more than \(Self.maximumReasonBytes) bytes.", field: "note")
        }
        do {
            try await target.center.store(text, of: key, expecting: expecting, note: note)
        } catch let error as CoordinationError where error.code == .unknownSetting {
            throw Problem.notFound(error.message)
        } catch let error as CoordinationError where error.code == .wrongType {
            throw Problem.unprocessable(error.message, field: "value")
        }
        guard let entry = target.center.entry(for: key) else { throw Problem.notFound("Unknown setting.") }
        return Setting(entry, in: namespace)
    }

    /// Returns the value in the config center's format: scalars as plain text, and everything else as JSON.
    private static func text(of value: JSONValue) throws -> String {
        switch value {
        case .string(let text): text
        case .integer(let number): String(number)
        case .bool(let isOn): String(isOn)
        case .number(let number): String(number)
        case .null, .array, .object: String(decoding: try JSONCoding.encode(value), as: UTF8.self)
        }
    }
}

extension OperatorSettings.Setting {
    fileprivate init(_ entry: ConfigCenter.Entry, in namespace: String) {
        self.init(
            namespace: namespace, key: entry.key, value: entry.value.text, defaultValue: entry.defaultValue.text)
    }
}
