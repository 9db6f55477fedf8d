/// The settings of a `ConsoleServer`.
public struct ConsoleSettings: Sendable {
    /// The address to listen on.
    public var host: String
    /// 0 takes any free port.
    public var port: Int
    /// The names under which browsers may reach the console, besides IP addresses and `localhost`. Others are refused:
    /// a foreign site could point its own name at the console and then read it (DNS rebinding).
    public var hostNames: Set<String>
    /// The secret of a console with telemetry that is open beyond the loopback: programs send it as a bearer token, and
    /// people sign in with it.
    public var token: String?
    /// Lists the keys that Consul's sessions hold, whose format only the dialects know.
    package var consulLocks: @Sendable () async throws -> [(key: String, holder: String)] = { [] }

    public init(host: String = "127.0.0.1", port: Int = 0, hostNames: Set<String> = []) {
        self.host = host
        self.port = port
        self.hostNames = hostNames
    }
}
