public import ApusCoordination
import ApusKV
public import ApusPrimitives
import Foundation

/// Selects what a `SiteEndpoint` replicates between the sites' `CoordinationStore`s. Use the same value at all sites.
public struct SiteMirror: Sendable {
    let namespaces: [String]
    let registry: Bool

    /// - Parameters:
    ///   - namespaces: The applications whose settings (overrides and published files, in all environments) are shared.
    ///     Write "payments/orders" for the application "orders" of the team "payments". Write just "orders" if the
    ///     application belongs to the team named "default".
    ///   - registry: Whether to copy the service instances of each other site to `instancePrefix(of:)` in this store.
    public init(settings namespaces: [String] = [], registry: Bool = true) {
        (self.namespaces, self.registry) = (namespaces, registry)
    }

    /// Returns the key prefix for the service instances copied from `site`. Each key continues with `<service>/<id>`.
    /// Load balancers do not read these keys, so no calls go to these instances.
    public static func instancePrefix(of site: String) -> Bytes { Bytes("apus/sites/services/\(site)/") }

    /// Returns the latest copy of another site's service instances. The copy is kept while that site is down.
    ///
    /// - Throws: `CoordinationError`.
    public static func instances(of site: String, in store: any CoordinationStore) async throws -> [ServiceInstance] {
        try await instances(under: instancePrefix(of: site), in: store)
    }

    static func instances(under prefix: Bytes, in store: any CoordinationStore) async throws -> [ServiceInstance] {
        try await store.list(prefix: prefix).kvs.compactMap {
            try? JSONDecoder().decode(ServiceInstance.self, from: Data($0.value.array))
        }
    }
}
