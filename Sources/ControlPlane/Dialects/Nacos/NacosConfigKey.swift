import ApusConfig
import ApusCoordination
import ApusJSON

struct NacosConfigKey: Hashable, Sendable {
    let tenant: String
    /// `application`, or `application:environment`.
    let group: String
    let dataID: String

    static func namespace(ofTenant tenant: String) -> String {
        tenant.isEmpty || tenant == NacosServiceName.defaultNamespace ? ConfigScope.standard : tenant
    }

    var path: ConfigPath {
        var scope = ConfigScope(namespace: Self.namespace(ofTenant: tenant), application: group)
        let parts = group.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        if parts.count == 2, !parts.contains("") { (scope.application, scope.environment) = (parts[0], parts[1]) }
        return ConfigPath(scope, dataID)
    }

    var members: [String: JSONValue] {
        ["tenant": .string(tenant), "group": .string(group), "dataId": .string(dataID)]
    }

    /// Whether a client with this checksum must read the file again. A client without content sends an empty one.
    func hasChanged(since md5: String, for caller: ConfigCaller) throws -> Bool {
        let file = try caller.file(path)
        return md5.isEmpty ? file?.text.isEmpty == false : file?.md5 != md5
    }

    /// `options` has `type` and `desc`, and `betaIps` or `tag` for a staged rollout.
    func publish(_ content: String, casMD5: String?, options: LooseFields, by caller: ConfigCaller) async throws {
        guard !options.has("encryptedDataKey") else { throw Problem.notSupported("Encryption by the client") }
        let rule = GrayRule(
            tags: Set(options.text("tag")?.commaSeparated ?? []),
            instances: Set(options.text("betaIps")?.commaSeparated ?? []))
        // Java's client sends "text" by default, which must not disable the validation of a YAML file.
        let format = options.text("type").flatMap { $0 == "text" ? nil : ConfigFormat(rawValue: $0) }
        try await Self.inTime {
            try await caller.access.publish(
                content, to: path, format: format, gray: rule == GrayRule() ? nil : rule,
                ConfigWrite(note: options.text("desc") ?? Self.note, expectingMD5: casMD5))
        }
    }

    /// Succeeds, as in Nacos, if there is no such file.
    func remove(options: LooseFields, by caller: ConfigCaller) async throws {
        guard !options.has("tag") else { throw Problem.notSupported("Removing by tag") }
        do {
            if try options.bool("beta") == true {
                try await Self.inTime { try await caller.access.abortGray(path, ConfigWrite(note: Self.note)) }
            } else {
                try await Self.inTime { try await caller.access.delete(path, ConfigWrite(note: Self.note)) }
            }
        } catch let error as ConfigError where error.code == .notFound {}
    }

    /// Applies a timeout, because the request's own deadline allows for long polls and is minutes away.
    private static func inTime(_ write: @Sendable () async throws -> Void) async throws {
        guard try await within(TimeLimitedStore.timeout, write) != nil else {
            throw Problem.unavailable("The store did not respond in time. The change may have been made.")
        }
    }

    private static let note = "by a Nacos client"
}

extension NacosConfigKey {
    init(_ fields: LooseFields) throws {
        self.init(
            tenant: fields.text("tenant", "namespaceId") ?? "",
            group: fields.text("group") ?? NacosServiceName.defaultGroup, dataID: try fields.required("dataId"))
    }

    init(_ path: ConfigPath, tenant: String) {
        let suffix = path.scope.environment == ConfigScope.standard ? "" : ":\(path.scope.environment)"
        self.init(tenant: tenant, group: path.scope.application + suffix, dataID: path.name)
    }
}
