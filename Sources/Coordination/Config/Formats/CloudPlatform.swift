import ApusCoordination

/// A platform that Spring Boot's `spring.config.activate.on-cloud-platform` names, such as `kubernetes`.
package struct CloudPlatform: Hashable, Sendable {
    /// The platform of a process that runs on none of the others.
    package static let bare: CloudPlatform = CloudPlatform("none")

    private let name: String

    /// As in Spring, case and punctuation do not matter: `cloud-foundry` is `CLOUD_FOUNDRY`.
    package init(_ name: String) { self.name = name.lowercased().filter(\.isLetter) }

    /// Detects the platform from the variables of a process, by Spring Boot's rules and in its order.
    package init(environment: [String: String]) {
        let azure: [String?] = [
            environment["WEBSITE_SITE_NAME"], environment["WEBSITE_INSTANCE_ID"], environment["WEBSITE_RESOURCE_GROUP"],
            environment["WEBSITE_SKU"],
        ]
        let hasServiceLink: Bool = environment.keys.contains {
            $0.hasSuffix("_SERVICE_HOST") && environment["\($0.dropLast(4))PORT"] != nil
        }
        let signs: KeyValuePairs<String, Bool> = [
            "cloud-foundry": environment["VCAP_APPLICATION"] != nil || environment["VCAP_SERVICES"] != nil,
            "heroku": environment["DYNO"] != nil, "sap": environment["HC_LANDSCAPE"] != nil,
            "nomad": environment["NOMAD_ALLOC_ID"] != nil, "kubernetes": hasServiceLink,
            "azure-app-service": !azure.contains(nil),
            "aws-ecs": environment["AWS_EXECUTION_ENV"]?.hasPrefix("AWS_ECS") == true,
        ]
        self = signs.first(where: \.value).map { Self($0.key) } ?? .bare
    }
}

extension ConfigItem {
    /// Whether the value is the `CloudPlatform` to which a document is restricted.
    var isPlatformCondition: Bool { !value.isEmpty && Self.platformKeys.contains(key) }

    var isCondition: Bool { isProfileCondition || isPlatformCondition }

    private static let platformKeys: [String] = ["on-cloud-platform", "onCloudPlatform", "on_cloud_platform"].map {
        "spring.config.activate.\($0)"
    }
}
