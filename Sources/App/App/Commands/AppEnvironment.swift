import ApusEtcd
import ApusHTTP
import ApusPostgres
import ApusSecurity
import Foundation
import NIOCore
import NIOPosix

/// Reads the settings of an application's process from its environment. Each property throws `AppError` for an invalid one.
struct AppEnvironment: Sendable {
    /// The budget of this process, which its commands use too. `data` rejects an invalid limit.
    static let connections = PostgresConnections(limit: (try? Self(of: "").maxConnections) ?? defaultConnections)
    private static let defaultConnections: Int = 6

    private let application: String
    private var extensions: [any AppExtension] = []
    private var hasLogin: Bool = false
    private(set) var variables: AppVariables

    init(of application: String, _ variables: [String: String] = AppVariables.current.values) {
        self.application = application
        self.variables = AppVariables(variables)
    }

    init(for app: any App.Type, _ variables: AppVariables = .current) throws {
        self.init(of: app.name, variables.values)
        extensions = app.extensions
        hasLogin = !app.login.isEmpty
        for own in extensions { try own.configure(&self.variables) }
    }

    var data: DataSettings {
        get throws {
            var settings = DataSettings(directory: variables.dataDirectory)
            _ = try SizeLimits(variables)
            settings.secrets = secrets
            settings.database = try url("DATABASE_URL").map { try DataLocation.address($0, from: "DATABASE_URL") }
            if try variables.isStateless, settings.database == nil { throw variables.missingDatabaseError }
            settings.prefersPostgresEngines = true
            settings.startEmptyTokens = variables[SchemaRecord.setting]?.components(separatedBy: ",") ?? []
            settings.connections = Self.connections
            if try maxConnections != Self.connections.limit { settings.maxConnections = try maxConnections }
            for own in extensions { try own.configure(&settings, from: variables) }
            return settings
        }
    }

    /// The settings of the public port, without its authentication.
    var publicHost: HostSettings {
        get throws {
            var settings = HostSettings(environment: variables.values)
            if let warning = settings.warnings.first {
                throw AppError.invalid(warning.replacing(", using the default", with: ""))
            }
            if variables["APUS_PORT"] == nil, variables["PORT"] == nil { settings.port = 8080 }
            if variables["APUS_MAX_WAITING_REQUESTS"] == nil { settings.maxWaitingRequests = 4_096 }
            if variables["APUS_MAX_CONNECTIONS"] == nil { settings.maxConnections = 10_000 }
            if variables["APUS_MAX_CONCURRENT_REQUESTS"] == nil {
                settings.maxConcurrentRequests = HostSettings.applicationConcurrency
            }
            return settings
        }
    }

    var developmentTokens: DevelopmentTokens {
        get throws {
            guard variables["APUS_JWT_ISSUER"] == nil else {
                throw AppError.invalid(
                    "APUS_JWT_ISSUER is set, so development tokens are not accepted; get one from that issuer")
            }
            let key: [UInt8]? = try secrets.key("APUS_DEV_KEY")
            if key == nil, try variables.isStateless {
                throw AppError.invalid("APUS_STATELESS: development tokens need APUS_DEV_KEY")
            }
            return DevelopmentTokens(application: application, directory: try data.directory, givenKey: key)
        }
    }

    /// Whether development tokens depend on a file that the replicas on other hosts do not have.
    var lacksSharedDevelopmentKey: Bool {
        get throws {
            guard variables["APUS_JWT_ISSUER"] == nil, !SocketAddress.isLoopback(try publicHost.host) else {
                return false
            }
            return try acceptsDevelopmentTokens && data.database != nil && developmentTokens.givenKey == nil
        }
    }

    var corsOrigins: [String] { CrossSiteGuard.list(variables["APUS_CORS_ORIGINS"]) }

    /// The provider that the variables add to `App.login`, if any.
    var login: [LoginProvider] {
        get throws {
            guard let issuer = variables["APUS_JWT_ISSUER"] else {
                if let name = ["APUS_JWKS", "APUS_JWT_AUDIENCE"].first(where: { variables[$0] != nil }) {
                    throw AppError.invalid("\(name) needs APUS_JWT_ISSUER")
                }
                return try acceptsDevelopmentTokens ? [developmentTokens.provider] : []
            }
            do {
                try KeySetLocation(variables["APUS_JWKS"], of: issuer).validate()
            } catch {
                throw AppError.invalid("\(variables["APUS_JWKS"] == nil ? "APUS_JWT_ISSUER" : "APUS_JWKS"): \(error)")
            }
            // The whole text counts as an audience too, because one may have spaces and commas.
            let whole: String = variables["APUS_JWT_AUDIENCE"] ?? application
            let listed: [String] = whole.split(separator: ",").map { $0.trimmingCharacters(in: .whitespaces) }
            let audiences: [String] = listed == [whole] ? listed : listed + [whole]
            var provider: LoginProvider = .oidc(issuer: issuer, audiences: audiences, keys: variables["APUS_JWKS"])
            provider.issuer?.isFromVariable = true
            return [provider]
        }
    }

    /// Replaces `APUS_INTERNAL_HOST=auto` with this host's address in Fly.io's private network, or else on the route to the database.
    func resolvingInternalHost() async throws -> AppEnvironment {
        guard variables["APUS_INTERNAL_HOST"] == "auto" else { return self }
        var resolved: AppEnvironment = self
        // There, the route to a database on the internet leaves from an IPv4 address that no other machine reaches.
        if let address = variables["FLY_PRIVATE_IP"] {
            resolved.variables.values["APUS_INTERNAL_HOST"] = address
            return resolved
        }
        // Connecting a UDP socket chooses the route, and sends nothing.
        let bootstrap = DatagramBootstrap(group: MultiThreadedEventLoopGroup.singleton)
        guard let server = try data.database?.firstHost ?? variables["PGHOST"],
            let socket = try? await bootstrap.connect(host: server, port: 5432).get()
        else { throw AppError("APUS_INTERNAL_HOST: auto needs a DATABASE_URL with a host to which there is a route") }
        defer { socket.close(promise: nil) }
        resolved.variables.values["APUS_INTERNAL_HOST"] = socket.localAddress?.ipAddress
        return resolved
    }

    func runtime(for components: [String], idMark: String = "") throws -> RuntimeSettings {
        var settings = RuntimeSettings(instances: [], data: try data)
        settings.variables = variables
        settings.allowsFaults = try variables.flag("APUS_FAULTS") == true
        let cluster: (any ClusterExtension)? = extensions.compactMap { $0 as? any ClusterExtension }.first
        var wanted: [String] = try ["APUS_MESH", "APUS_GATEWAY"].filter { try variables.flag($0) == true }
        if variables["APUS_CONSOLE_PORT"] != nil { wanted.append("APUS_CONSOLE_PORT") }
        // Ignoring one would leave ports unprotected, or closed, that the operator counts on.
        if cluster == nil, let name = wanted.first {
            throw AppError.invalid("\(name): add `Cluster()`, of the product ApusCluster, to `App.extensions`")
        }
        settings.usesCluster = !wanted.isEmpty
        settings.broker = try url("BROKER_URL").map { try RuntimeSettings.broker($0, from: "BROKER_URL") }
        do {
            settings.controlPlane = try ControlPlaneAccess(environment: variables.values)
        } catch {
            throw AppError.invalid("\(error)")
        }
        settings.hasTemporaryControlPlane = try variables.flag("APUS_DEV_ENDPOINTS") == true
        // Tools that use a control plane, such as the healer, know a process by its APUS_INSTANCE.
        let isNamed: Bool = settings.controlPlane != nil && variables["APUS_INSTANCE"] != nil && idMark.isEmpty
        let run: String? = settings.usesPostgresEngines && !isNamed ? idMark + AppRuntime.newRunID() : nil
        let isAlone: Bool = settings.controlPlane == nil && run == nil
        settings.instances = try components.map { try instance(of: $0, isAlone: isAlone, run: run) }
        // Limits and timeouts apply to the private ports too, but not what concerns clients.
        settings.host = try publicHost
        settings.host.tls = nil
        settings.host.rateLimit = nil
        settings.host.advertisedHost = nil
        settings.host.gatewayReach = .probes
        // The ports close one after the other, so a delay for a load balancer would be repeated for each component.
        settings.host.deregistrationDelay = min(settings.host.deregistrationDelay, HostSettings().deregistrationDelay)
        // Their addresses would be mistaken for that of the public port.
        if variables["APUS_LOG_LEVEL"] == nil { settings.hostLogLevel = .notice }
        try cluster?.configureMesh(&settings)
        return settings
    }

    private var maxConnections: Int {
        get throws {
            guard let text = variables["APUS_DATABASE_CONNECTIONS"] else { return Self.defaultConnections }
            if let limit = Int(text), limit >= PostgresConnections.minLimit { return limit }
            throw AppError.invalid(
                "APUS_DATABASE_CONNECTIONS: '\(text)' is not a number of at least \(PostgresConnections.minLimit)")
        }
    }

    private var acceptsDevelopmentTokens: Bool {
        get throws {
            if let isOn = try variables.flag("APUS_DEV_TOKENS") { return isOn }
            // A proxy may publish the loopback, and an application with a login does not depend on these tokens.
            if hasLogin { return false }
            if try variables.isStateless, try secrets.text("APUS_DEV_KEY") == nil { return false }
            return SocketAddress.isLoopback(try publicHost.host)
        }
    }

    private var secrets: SecretSource { SecretSource(variables.values) }

    private func url(_ name: String) throws -> String? {
        try secrets.text(name)?.trimmingCharacters(in: .whitespacesAndNewlines)
    }

    /// The ID names the instance's event log, so it stays the same when a component moves to a process of its own.
    ///
    /// - Parameter run: makes the ID unique where replicas share no directory in which they could lock it.
    private func instance(of component: String, isAlone: Bool, run: String?) throws -> ComponentInstance {
        let host = variables["APUS_INTERNAL_HOST"] ?? "127.0.0.1"
        guard host.wholeMatch(of: /[A-Za-z0-9_.:\-]{1,253}/) != nil, !["0.0.0.0", "::"].contains(host) else {
            throw AppError.invalid(
                "APUS_INTERNAL_HOST: '\(host)' is not an address at which peers can reach this process")
        }
        // Two machines share no lock that would keep them from using the same name.
        let process =
            variables["APUS_INSTANCE"] ?? (SocketAddress.isLoopback(host) ? "1" : host.replacing(":", with: "."))
        guard process.wholeMatch(of: /[A-Za-z0-9_.\-]{1,200}/) != nil else {
            throw AppError.invalid(
                "APUS_INSTANCE: '\(process)' is not 1 to 200 letters, digits, dots, dashes and underscores")
        }
        let suffix = process.trimmingPrefix("\(application)-").trimmingPrefix("\(component)-")
        let unique: String = String(suffix) + (run.map { "-\($0)" } ?? "")
        var instance = isAlone ? ComponentInstance(component) : ComponentInstance(component, suffix: unique)
        instance.host = host
        return instance
    }
}
