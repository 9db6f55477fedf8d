public import ApusCoordination
public import ApusEtcd
import ApusRabbitMQ
import ApusRuntime

/// The instances that an `AppRuntime` runs, and the engines that it uses.
public struct RuntimeSettings: Sendable {
    /// The instances of this process, in the order in which they start.
    public var instances: [ComponentInstance]
    /// The data directory and the database server.
    public var data: DataSettings
    /// The URL of RabbitMQ. With nil, each subscribing instance has an `EventLog`, unless `usesPostgresEngines`.
    public var broker: String?
    /// Whether events go to a subscriber's `EventLog` in this process if there is one, which spreads their handling.
    ///
    /// It applies only to partitioned data. Events with the same key then stay in order only as long as the same process relays them.
    public var prefersLocalEventLog: Bool = false
    /// The shared store. With nil, it is embedded, and no other process can use the data directory, unless `usesPostgresEngines`.
    public var controlPlane: ControlPlaneAccess?
    /// Whether `data.database` has the store unless `controlPlane` is set, and the broker unless `broker` is set.
    ///
    /// It also has the record of the components' data then, so the process needs no data directory. Nothing locks the IDs of the
    /// instances, so each process needs its own. It is false by default, and without a database.
    public var usesPostgresEngines: Bool {
        get { data.usesPostgresEngines }
        set { data.prefersPostgresEngines = newValue }
    }
    /// The limits and timeouts of the private port, with which the host of each instance begins.
    public var host: HostSettings = HostSettings()
    /// Further subdirectories of the data directory, whose loss is an error.
    public var directories: [String] = []
    /// Whether an `App` makes sure that no other has the names of its components, and waits for the store to do so.
    public var reservesNames: Bool = true
    /// Keeps instances in the directory when many vanish together.
    public var selfPreservation: SelfPreservation?
    /// Returns the tokens that admit an operator to the private port, besides the installation's secret.
    ///
    /// It is called after the data directory has been checked, so it may create a token there.
    package var operatorTokens: @Sendable () throws -> [String] = { [] }

    /// The log level of the private ports, if it differs from that of the components.
    var hostLogLevel: Logger.Level?
    /// The components of the `App`, wherever they run; none for a program that has its own command line.
    var components: [any Component.Type] = []
    /// The sources of the tokens of an `App`.
    var login: [LoginProvider] = []
    /// Nil without any.
    var verifier: LoginVerifier?
    /// The variables of an `App`'s process.
    public internal(set) var variables: AppVariables = AppVariables()
    /// Whether the process has the mesh, a gateway or a console, all of which connect to the private port.
    var usesCluster: Bool = false
    var allowsFaults: Bool = false
    var clock: WallClock = .system
    /// Whether `controlPlane` is that of `apus dev`, which must not replace the store on PostgreSQL for later starts.
    var hasTemporaryControlPlane: Bool = false

    /// Creates settings with embedded engines.
    public init(instances: [ComponentInstance], data: DataSettings) {
        self.instances = instances
        self.data = data
    }

    /// Returns `url` if it is a valid URL of RabbitMQ. It does not connect.
    ///
    /// - Parameter name: the flag or variable, for the error.
    /// - Throws: `AppError`, which never quotes the URL, since that may hold a password.
    public static func broker(_ url: String, from name: String) throws -> String {
        do {
            _ = try RabbitMQBroker(url: url)
            return url
        } catch let error as MessagingError {
            throw AppError.invalid("\(name): \(error.message)")
        }
    }
}
