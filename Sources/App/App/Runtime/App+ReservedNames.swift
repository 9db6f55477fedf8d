import ApusCoordination
import ApusKV
import ApusPrimitives

extension App {
    /// Marks the names of the components as this application's, and waits for the store if it is unavailable.
    ///
    /// The registry and the settings know a component only by its name, so calls and events could reach another application.
    static func reserveNames(in store: any CoordinationStore) async throws {
        var backoff = Backoff(from: .milliseconds(100), to: .seconds(2))
        while true {
            do {
                for component in components { try await reserve(component.name, in: store) }
                return
            } catch let error as CoordinationError where error.code == .unavailable || error.code == .timeout {
                try await Task.sleep(for: backoff.next())
            }
        }
    }

    private static func reserve(_ component: String, in store: any CoordinationStore) async throws {
        let key = Bytes("apus/components/\(component)")
        var request = TxnRequest(compares: [.absent(key)])
        request.success = [.put(PutRequest(key: key, value: Bytes(name)))]
        guard try await !store.txn(request).succeeded, let owner = try await store.get(key)?.value.text, owner != name
        else { return }
        throw AppError(
            "the component name '\(component)' belongs to the application \(owner) in this store; choose another `name`, "
                + "or release it with `apus ctl del \(key.text)`")
    }
}
