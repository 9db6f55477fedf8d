import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusStorage
import Foundation
import ServiceLifecycle

/// Copies the registry to the data directory for commands, which cannot reach the embedded store or that of `apus dev`.
struct RegistryCopy: Service {
    /// Without it, a command would create a mesh of its own. Only the key in the data directory can unseal it.
    private static let trustKey: Bytes = "apus/mesh-identity/trust"

    let runtime: AppRuntime

    /// Returns a store with the copy, or nil if no process keeps that current.
    static func open(_ settings: RuntimeSettings) async throws -> EmbeddedStore? {
        let file: URL = settings.data.directory.appending(path: "registry.json")
        guard try !DiskFile(file.path + ".lock", .read).lock(shared: false) else { return nil }
        let store = EmbeddedStore()
        for (key, value) in try JSONDecoder().decode([String: String].self, from: Data(contentsOf: file)) {
            try await store.put(Bytes(key), Bytes(value))
        }
        return store
    }

    func run() async throws {
        let url: URL = runtime.settings.data.directory
        let files = try DataDirectory(runtime.layout, at: url)
        let lock = try await FileLock(url.appending(path: "registry.json.lock").path, isShared: true)
        defer { withExtendedLifetime(lock) {} }
        await cancelWhenGracefulShutdown {
            for await _ in runtime.directory.changes() {
                guard let list = try? await runtime.store.list(prefix: ServiceInstance.keyPrefix) else { continue }
                var copy: [String: String] = Dictionary(list.kvs.map { ($0.key.text, $0.value.text) }) { $1 }
                copy[Self.trustKey.text] = try? await runtime.store.get(Self.trustKey)?.value.text
                try? files.write(JSONCoding.encode(copy), to: "registry.json")
            }
        }
    }
}
