import ApusKV

/// The effective settings of one instance. Files take precedence over its defaults, and overrides over files.
struct SettingsTable: Sendable {
    struct Problem: Hashable, Sendable {
        let key: String
        let reason: String
    }

    private(set) var values: [String: SettingValue]
    private(set) var revisions: [String: Revision] = [:]
    /// The texts of all stored keys, declared or not.
    private(set) var texts: [String: String] = [:]
    private(set) var files: [String: String] = [:]
    private(set) var secrets: Set<String> = []
    private(set) var problems: [Problem] = []

    init(defaults: [String: SettingValue]) {
        values = defaults
    }

    init(
        defaults: [String: SettingValue], _ folder: SettingsFolder, in environment: String,
        _ options: ConfigCenter.Options
    ) {
        values = defaults
        for release in folder.layers(of: environment) {
            guard let document = release.document(for: options.audience) else { continue }
            guard let body = document.body(at: release.path, keyring: options.keyring) else {
                problems.append(Problem(key: release.path.name, reason: "no key opens this secret file"))
                continue
            }
            files[release.path.name] = body.isBinary ? nil : body.text
            add(body.items.filter { $0.kind != .null }, areSecret: document.isSecret)
        }
        let overrides = folder.overrideItems[environment] ?? []
        add(overrides, areSecret: false)
        for key in overrides.map(\.key) {
            revisions[key] = folder.overrides[ConfigLayout.overrides(of: environment) + key]?.revision
            // A center that declares no settings cannot distinguish a misspelled key from another center's key.
            if !defaults.isEmpty, defaults[key] == nil, HostKey(key: key) == nil {
                problems.append(Problem(key: key, reason: "no such setting"))
            }
        }
    }

    private mutating func add(_ items: [ConfigItem], areSecret: Bool) {
        let layer = Dictionary(items.map { ($0.key, $0.value) }) { $1 }
        texts.merge(layer) { $1 }
        for (key, example) in values.sorted(by: { $0.key < $1.key }) {
            var elements: [String] = []
            while let element = layer["\(key)[\(elements.count)]"] { elements.append(element) }
            guard layer[key] != nil || !elements.isEmpty else { continue }
            if areSecret { secrets.insert(key) }
            if let text = layer[key], let value = SettingValue(text, like: example) {
                values[key] = value
            } else if case .list = example {
                values[key] = .list(elements)
            } else {
                let shown = areSecret ? "the secret" : layer[key].map { "\"\($0)\"" } ?? "a list"
                problems.append(Problem(key: key, reason: "\(shown) is not a \(example.typeName), using the default"))
            }
        }
    }
}
