/// The result of an instance's health checks, ordered from best to worst.
public enum InstanceHealth: String, Codable, Comparable, Sendable {
    case passing
    /// The instance is impaired, but still gets calls.
    case warning
    /// The instance gets no calls.
    case critical

    public static func < (left: Self, right: Self) -> Bool {
        left != right && (left == .passing || right == .critical)
    }
}
