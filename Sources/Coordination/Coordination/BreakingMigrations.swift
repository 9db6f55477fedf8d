import ApusKV
import ApusPrimitives
import Foundation

/// The migrations of a component that exclude its previous version. Its processes publish them for the healer.
package struct BreakingMigrations: Codable, Equatable, Sendable {
    private static let keyPrefix: Bytes = "apus/breaking-migrations/"

    package let application: String
    package let component: String
    /// Each is `GROUP/NAME`.
    package let labels: [String]

    package init(application: String, component: String, labels: [String]) {
        self.application = application
        self.component = component
        self.labels = labels
    }

    package static func all(in store: any CoordinationStore) async throws -> [BreakingMigrations] {
        try await store.list(prefix: keyPrefix).kvs.compactMap {
            try? JSONDecoder().decode(Self.self, from: Data($0.value.array))
        }
    }

    /// Stores them without a lease, since they matter most when the new version has crashed.
    package func publish(in store: any CoordinationStore) async throws {
        let key: Bytes = Self.keyPrefix + Bytes("\(application)/\(component)")
        _ = try await store.put(key, Bytes(try JSONEncoder().encode(self)))
    }

    package func concerns(_ service: String) -> Bool {
        [application, component, "\(application)-\(component)"].contains(service)
    }
}
