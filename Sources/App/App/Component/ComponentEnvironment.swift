package import ApusCoordination
package import ApusRuntime

package struct ComponentEnvironment: Sendable {
    package let instance: ComponentInstance
    package let components: [String]
    package let database: (any SQLDatabase)?
    package let store: any CoordinationStore
    package let logger: Logger
    /// Nil while the component is only being described.
    package var transport: (any PeerTransport)?
    /// The client for calls that choose their partition; nil in `App.test`.
    var routing: ServiceClient?
    /// Returns nil in `App.test`. It is a closure so that copying the environment stays cheap.
    var runtime: @Sendable () -> AppRuntime? = { nil }
    var variables: AppVariables = AppVariables()
    var partition: Partition?
    /// Whether the component is built as its front, which runs no handler, and sends requests and events to their owners.
    var isFront: Bool = false
    /// Follows the instance's ID in its claims, where nothing keeps two living processes from having one ID.
    var claimSuffix: String = ""
    package var hostSettings: HostSettings = HostSettings()
    package var login: [LoginProvider] = []
    /// Checks a token as the public port does.
    package var authenticate: Caller.Authenticate = { _ in .anonymous }
    package var secrets: SecretSource = .placeholders
    package var dependencies: DependencyValues = DependencyValues()
    package var time: TimeSource = .continuous
    package var clock: WallClock = .system
    package var workerSettings: WorkflowWorker.Settings = WorkflowWorker.Settings()
    /// The source for the timeouts of jobs and workflows, if it is not `time`.
    package var workerTime: TimeSource?

    package init(
        instance: ComponentInstance, components: [String], database: (any SQLDatabase)?, store: any CoordinationStore,
        logger: Logger
    ) {
        self.instance = instance
        self.components = components
        self.database = database
        self.store = store
        self.logger = logger
    }
}
