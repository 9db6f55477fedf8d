import ApusCoordination
import ApusPostgres
public import ArgumentParser
public import ServiceLifecycle

/// The `Service` of swift-service-lifecycle, for a program that does not import that.
public typealias AppService = Service

/// A program that consists of components, and runs all or some of them in each process.
///
///     @main struct Tickets: App {
///         static let components: [any Component.Type] = [Seats.self, Bookings.self]
///     }
public protocol App: SendableMetatype {
    /// Up to 30 lowercase letters and digits, beginning with a letter. The default is made from the name of the type.
    ///
    /// The name is stored with the data, so set it to the old one before you rename the type.
    static var name: String { get }
    /// The version in the OpenAPI document. The default is "1.0.0".
    static var apiVersion: String { get }
    /// The sources of the tokens that are accepted, besides `APUS_JWT_ISSUER`. The default is none. With any,
    /// development tokens are accepted only under `apus dev`, or with `APUS_DEV_TOKENS=1`.
    static var login: [LoginProvider] { get }
    /// The web pages of other origins that may call the application. The default is none.
    static var cors: CORSSettings { get }
    /// The components, in the order in which they start. They stop in reverse order.
    static var components: [any Component.Type] { get }
    /// Further commands of the program, which are `AppCommand`s if they use the components. The default is none.
    static var commands: [any ParsableCommand.Type] { get }
    /// Returns services that start with each process, and stop after its components. If one ends, the process stops.
    static func services(_ app: AppContext) throws -> [any Service]
    /// The middleware around all requests to the public HTTP port. The default is none.
    ///
    /// Its task is cancelled when the client disconnects. It must not call Hummingbird's `consumeWithInboundCloseHandler`
    /// or `consumeWithCancellationOnInboundClose`, which trap for the request of a method.
    static var middleware: [any MiddlewareProtocol<Request, Response, ServiceContext>] { get }
    /// The body of the public port's errors. The default is `.problem`, which is RFC 9457.
    static var errorFormat: ErrorFormat { get }
    /// Whether the exposed methods are also served by JSON-RPC 2.0, at `POST /rpc` and on `APUS_RPC_PORT`. The default is false.
    ///
    /// Audiences and limits hold for each call. But `middleware` and proxies see only `/rpc`, so do not guard methods by path.
    static var servesJSONRPC: Bool { get }
    /// Whether dates in responses always have three digits of a fraction, for clients that accept only one form. The
    /// default is false. Finer digits are dropped; stored data and fingerprints do not change.
    static var hasMillisecondDates: Bool { get }
    /// The additions to its commands and processes, such as `Cluster`. The default is none.
    static var extensions: [any AppExtension] { get }
}

extension App {
    /// No providers, so only `APUS_JWT_ISSUER` or development tokens identify callers.
    public static var login: [LoginProvider] { [] }
    /// No origins besides those of `APUS_CORS_ORIGINS`.
    public static var cors: CORSSettings { CORSSettings(origins: []) }
    /// A name that is derived from the name of the type, such as `tickets` for `Tickets`.
    public static var name: String { DeclaredName.standard(for: Self.self) }
    /// The version "1.0.0".
    public static var apiVersion: String { "1.0.0" }
    /// No commands besides the standard ones.
    public static var commands: [any ParsableCommand.Type] { [] }
    /// Returns no services.
    public static func services(_ app: AppContext) throws -> [any Service] { [] }
    /// No middleware.
    public static var middleware: [any MiddlewareProtocol<Request, Response, ServiceContext>] { [] }
    /// Errors are sent as `application/problem+json`.
    public static var errorFormat: ErrorFormat { .problem }
    /// False, so the methods have no JSON-RPC.
    public static var servesJSONRPC: Bool { false }
    /// False, so a date in a response has as many digits as its fraction needs.
    public static var hasMillisecondDates: Bool { false }
    /// No extensions.
    public static var extensions: [any AppExtension] { [] }

    /// The databases of the components, for a command that opens them by itself.
    public static var dataLayout: DataLayout { layout }

    /// Returns the location of the data for such a command. It throws `AppError.invalid` for an invalid variable.
    public static func dataSettings(from variables: AppVariables = .current) throws -> DataSettings {
        try AppEnvironment(for: Self.self, variables).data
    }

    static var layout: DataLayout {
        var layout = DataLayout(application: name, schemas: components.filter { $0.hasDatabase }.map { $0.schema })
        layout.postgres.connections = AppEnvironment.connections
        for own in extensions { own.configure(&layout) }
        return layout
    }

    package static func validate() throws {
        let names = [name] + components.map { $0.name }
        for name in names { try DeclaredName.check(name) }
        try DeclaredName.checkDistinct(names) { "two types are named '\($0)'; set `name` in one of them" }
        for secret in components.flatMap({ $0.secrets }) { try secret.validate() }
        let secrets: [Secret] = components.flatMap { $0.allSecrets }
        for variable in components.flatMap({ $0.variables }) { try variable.validate(beside: secrets) }
        if let place = tokenPlaces.first(where: { !$0.isValid }) {
            throw AppError("clients cannot send a token in '\(place)'; correct it in `App.login`")
        }
        guard !components.isEmpty else { throw AppError("\(Self.self).components is empty") }
        let commandNames: [String] = RootCommand<Self>.configuration.subcommands.map { $0._commandName }
        try DeclaredName.checkDistinct(commandNames) { "two commands are named '\($0)'; rename yours" }
    }

    package static func describe(secrets: SecretSource = .placeholders) async throws -> AppDescription {
        try await withBuiltComponents(secrets: secrets) { built in
            AppDescription(
                name: name,
                components: zip(built, components).map {
                    .init(
                        name: $0.instance.component, routes: $0.publicRoutes,
                        isPartitioned: $0.partitionKey.map { _ in true },
                        secrets: $1.allSecrets.isEmpty ? nil : $1.allSecrets,
                        variables: $1.allVariables.isEmpty ? nil : $1.allVariables.map(AppDescription.Variable.init)
                    )
                }, hasLogin: login.isEmpty ? nil : true)
        }
    }

    /// Builds every component on a temporary database, without running it, and passes what it declares to `body`.
    ///
    /// - Parameters:
    ///   - only: the name of the one component to build.
    ///   - secrets: a program passes its own, since a placeholder may not be a value that `build` can parse.
    static func withBuiltComponents<Value>(
        only: String? = nil, secrets: SecretSource = .placeholders, _ body: ([ComponentContext]) -> Value
    ) async throws -> Value {
        try validate()
        let database = try SQLiteDatabase.inMemory()
        defer { database.close() }
        var built: [ComponentContext] = []
        let dependencies = DependencyValues()
        for component in components where only == nil || only == component.name {
            var environment = ComponentEnvironment(
                instance: ComponentInstance(component.name), components: components.map { $0.name }, database: database,
                store: EmbeddedStore(), logger: Logger(label: name))
            environment.dependencies = dependencies
            environment.secrets = secrets.forDescribing
            let context = ComponentContext(environment)
            do {
                try await component.install(in: context)
            } catch let error where !(error is AppError) {
                let missing: [String] = environment.secrets.missing(component.secrets, component.variables)
                if missing.isEmpty { throw error }
                throw AppError(
                    "\(component.name) cannot be built with placeholders (\(error)); "
                        + "set \(missing.joined(separator: ", ")), or declare a `placeholder` that it accepts",
                    cause: error)
            }
            built.append(context)
        }
        try PublicPort.checkDistinctRoutes(of: built)
        return body(built)
    }
}
