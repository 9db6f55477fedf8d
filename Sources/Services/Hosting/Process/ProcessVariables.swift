/// The environment variables that apply to a whole process, which may run several `ServiceHost`s.
struct ProcessVariables: Sendable {
    /// Whether `HostSettings.port` was taken from the environment variable `PORT`.
    var providesPort: Bool = false
    var instance: String?
    /// Whether `APUS_ENDPOINTS` is set.
    var namesControlPlane: Bool = false
}
