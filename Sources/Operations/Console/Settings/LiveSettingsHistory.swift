import ApusConfig
import ApusCoordination
import ApusJSON
import ApusKV
import ApusPrimitives
import Foundation
import Logging

/// The values that were set with `ConfigCenter.set`, by any process on the store.
struct LiveSettingsHistory: AuditSource {
    static let takeBackPath = "/settings/take-back"
    /// The prefix of `ConfigCenter`'s versions. Reading it directly avoids one request for each application.
    private static let prefix = "apus/config-history/"
    private static let maximumVersions = 2_000

    let name = "live settings"
    let store: any CoordinationStore
    let config: ConfigManager
    let declared: OperatorSettings?
    let logger: Logger

    func entries() async throws -> [AuditEntry] {
        try await config.loadIfNeeded()
        let request = RangeRequest(
            .prefix(Bytes(Self.prefix)), limit: Self.maximumVersions, sortOrder: .descend, sortTarget: .mod)
        let kvs = try await store.range(request).kvs
        let applications = Dictionary(config.mirror.contents.applications.map { (ConfigLayout.folder(of: $0), $0) }) {
            first, _ in first
        }
        var later = Set<ConfigPath>()
        return kvs.flatMap { kv -> [AuditEntry] in
            // <folder>/<version>, or <folder>/.env/<environment>/<version>
            let parts = kv.key.text.dropFirst(Self.prefix.count).split(separator: "/").map(String.init)
            guard var scope = parts.first.flatMap({ applications[$0] }),
                let version: ConfigVersion = ConfigLayout.decode(kv.value)
            else { return [] }
            if parts.count == 4 { scope.environment = parts[2].removingPercentEncoding ?? parts[2] }
            return version.changes.map {
                entry($0, of: version, in: scope, isLast: later.insert(ConfigPath(scope, $0.key)).inserted)
            }
        }
    }

    /// Restores the value from before one change, unless the setting has been changed since.
    func takeBack(_ visit: Visit) async throws {
        let (key, number) = (visit["key"], try visit.number("version"))
        let scope = ConfigScope(
            namespace: visit["namespace"], application: visit["application"], environment: visit["environment"])
        try visit.require([.publish], in: scope.namespace)
        try await takeBack(number, of: key, in: scope, by: visit.author)
    }

    /// Declares the key as text, so that any value is accepted. An old value was validated when it was set.
    func center(for key: String, in scope: ConfigScope) async throws -> ConfigCenter {
        let center = ConfigCenter(store: store, scope: scope, defaults: [key: ""], logger: logger)
        try await center.refresh()
        return center
    }

    func takeBack(_ number: Int, of key: String, in scope: ConfigScope, by author: String, reason: String? = nil)
        async throws
    {
        let center = try await center(for: key, in: scope)
        let versions = try await center.history().filter { $0.changes.contains { $0.key == key } }
        guard let change = versions.first(where: { $0.version == number })?.changes.first(where: { $0.key == key }),
            let entry = center.entry(for: key)
        else { throw Problem.notFound("The change was not found. It may have expired.") }
        guard versions.first?.version == number, entry.storedText == change.new else {
            throw Problem.conflict("\(key) has been changed again since. Review the later change first.")
        }
        let reason = "reverts change \(number)" + (reason.map { ": \($0)" } ?? "")
        try await center.store(
            change.old, of: entry.key, expecting: entry.revision, note: SignedNote(reason: reason, author: author))
    }

    private func entry(
        _ change: ConfigVersion.Change, of version: ConfigVersion, in scope: ConfigScope, isLast: Bool
    ) -> AuditEntry {
        let known = declared?.center(of: scope)?.entry(for: change.key)
        let standard = known.flatMap {
            $0.defaultValue.text.isEmpty ? nil : "default (\($0.shown($0.defaultValue.text)))"
        }
        func shown(_ text: String?) -> String {
            text.map { known?.shown($0) ?? $0.masked(ifSecretKey: change.key) } ?? standard ?? "default"
        }
        let note = SignedNote(version.note)
        let isPlain = scope == ConfigScope(application: scope.application)
        let undo = Self.takeBackPath.with([
            "namespace": scope.namespace, "application": scope.application, "environment": scope.environment,
            "key": change.key, "version": String(version.version),
        ])
        var entry = AuditEntry(
            time: Date(unixMilliseconds: version.unixMilliseconds), author: note.author ?? "a program",
            action: change.new == nil ? "reset" : "set",
            subject: "\(isPlain ? scope.application : scope.description)/\(change.key)", old: shown(change.old),
            new: shown(change.new), note: note.reason,
            link: known.map { _ in LiveSettingsPages.link(to: change.key, of: scope.application) },
            undo: isLast ? AuditEntry.Undo(target: undo) : nil, namespace: scope.namespace)
        if isLast { entry.origin = .setting(scope, key: change.key, version: version.version) }
        return entry
    }
}

/// A version of live settings has no field for its author, who is therefore named in the last line of its note.
struct SignedNote {
    private static let mark = "\nChanged-by: "

    let reason: String
    let author: String?

    init(reason: String, author: String?) {
        self.reason = reason
        self.author = author
    }

    init(_ text: String) {
        let mark = text.range(of: Self.mark, options: [.backwards, .literal])
        reason = mark.map { String(text[..<$0.lowerBound]) } ?? text
        author = mark.map { String(text[$0.upperBound...]) }
    }

    var text: String { reason + (author.map { Self.mark + $0 } ?? "") }
}

extension ConfigCenter {
    /// Sets a value, or resets it if `text` is nil.
    func store(_ text: String?, of key: String, expecting: Revision?, note: SignedNote) async throws {
        if let text {
            try await set(key, to: .string(text), expecting: expecting, note: note.text)
        } else {
            try await reset(key, expecting: expecting, note: note.text)
        }
    }
}

extension ConfigCenter.Entry {
    /// Nil without an override.
    var storedText: String? { revision == .zero ? nil : value.text }

    /// A number or a duration is never a secret, even with a key like `card_token_seconds`.
    var isSecret: Bool {
        switch defaultValue {
        case .string, .list: key.suggestsSecret
        case .int, .double, .bool, .duration: false
        }
    }

    func shown(_ text: String) -> String { isSecret ? text.masked(ifSecretKey: key) : text }
}

extension Visit {
    func may(_ permissions: [ConfigPermission], in namespace: String) -> Bool {
        (permissions == [.read] || mayChange)
            && permissions.allSatisfy { principal.access?.may($0, in: namespace) == true }
    }

    func require(_ permissions: [ConfigPermission], in namespace: String) throws {
        guard !may(permissions, in: namespace) else { return }
        let what = permissions.map(\.rawValue).joined(separator: " and ")
        throw Problem.forbidden("This requires permission to \(what) in the namespace \(namespace).")
    }
}
