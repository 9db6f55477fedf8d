/// One instance of a component, and the address at which its peers reach it.
public struct ComponentInstance: Sendable, Hashable {
    /// The name of the component.
    public let component: String
    /// The name of the instance. A process that restarts under the same name immediately resumes its sagas, unless it
    /// has both `RuntimeSettings.usesPostgresEngines` and a control plane.
    public let id: String
    /// The address on which it listens and is called.
    public var host: String = "127.0.0.1"
    /// The port for HTTP. RPC uses the next one, and an `EventLog` the third. With 0, all take any free port.
    public var port: Int = 0

    /// Creates an instance with the ID `component-suffix`. Each instance of a component needs its own suffix.
    public init(_ component: String, suffix: String = "1") {
        self.component = component
        id = "\(component)-\(suffix)"
    }

    func port(at offset: Int) -> Int { port == 0 ? 0 : port + offset }
}
