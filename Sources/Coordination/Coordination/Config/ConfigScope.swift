/// Identifies the owner of settings. Each name is 1 to 255 bytes without control characters.
public struct ConfigScope: Hashable, Comparable, Codable, Sendable, CustomStringConvertible {
    /// The default name of a namespace and of an environment.
    public static let standard = "default"

    /// A team or tenant: the unit of permissions.
    public var namespace: String
    public var application: String
    /// The environment, such as `prod`. Its files apply on top of those of the default environment.
    public var environment: String

    public init(namespace: String = standard, application: String, environment: String = standard) {
        self.namespace = namespace
        self.application = application
        self.environment = environment
    }

    public static func < (left: Self, right: Self) -> Bool {
        (left.namespace, left.application, left.environment) < (right.namespace, right.application, right.environment)
    }

    public var description: String { "\(namespace)/\(application)/\(environment)" }
}

/// The address of a file in the config center.
public struct ConfigPath: Hashable, Comparable, Codable, Sendable, CustomStringConvertible {
    public var scope: ConfigScope
    /// The name of the file, such as `application.yml`.
    public var name: String

    public init(_ scope: ConfigScope, _ name: String) {
        self.scope = scope
        self.name = name
    }

    public static func < (left: Self, right: Self) -> Bool { (left.scope, left.name) < (right.scope, right.name) }

    public var description: String { "\(scope)/\(name)" }
}
