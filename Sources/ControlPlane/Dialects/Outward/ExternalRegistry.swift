import ApusCoordination

/// An existing Consul or Eureka registry. See `ExternalRegistration`.
public struct ExternalRegistry: Sendable {
    let client: any RegistryClient

    /// - Parameters:
    ///   - url: the URL of the local agent, such as `http://127.0.0.1:8500`.
    ///   - token: an ACL token with `service:write`.
    /// - Throws: `CoordinationError` `.invalidRequest` for an invalid URL or token.
    public static func consul(_ url: String, token: String? = nil) throws -> ExternalRegistry {
        // The HTTP client would quote an invalid header in its error, and so in the log.
        guard token?.utf8.allSatisfy({ (0x21...0x7E).contains($0) }) ?? true else {
            throw CoordinationError(.invalidRequest, "the Consul token has white space or characters outside ASCII")
        }
        let headers = token.map { [("X-Consul-Token", $0)] } ?? []
        return ExternalRegistry(client: ConsulAgentClient(agent: try RegistryEndpoint(url, headers: headers)))
    }

    /// - Parameter urls: Like Spring's `defaultZone`: one or more comma-separated URLs such as
    ///   `http://user:password@eureka:8761/eureka`. Each is used until it fails.
    /// - Throws: `CoordinationError` `.invalidRequest` for an invalid URL.
    public static func eureka(_ urls: String) throws -> ExternalRegistry {
        let servers = try urls.split(separator: ",", omittingEmptySubsequences: false).map {
            try RegistryEndpoint(String($0))
        }
        return ExternalRegistry(client: EurekaServerClient(servers: servers))
    }
}

/// The calls that keep one instance registered. Each throws if the registry is unavailable or rejects it.
protocol RegistryClient: Sendable {
    /// Adds or replaces the instance, with its health. It expires after three missed heartbeats.
    func register(_ instance: ServiceInstance, heartbeat: Duration) async throws
    /// Also throws when the registry has forgotten the instance.
    func renew(_ instance: ServiceInstance) async throws
    func deregister(_ instance: ServiceInstance) async throws
}

extension ServiceInstance {
    /// The metadata, including the zone under the key that Spring Cloud's balancer reads.
    var externalMetadata: [String: String] {
        metadata.merging(zone.map { ["zone": $0] } ?? [:]) { own, _ in own }
    }
}
