import ApusCoordination
import ApusHosting
import ApusRPC
import Distributed

// Guide
distributed actor Cart {
    typealias ActorSystem = ServiceActorSystem

    private var items: [String] = []

    distributed func add(_ item: String) -> Int {
        items.append(item)
        return items.count
    }
}
// End

/// The samples of docs/guides/services/actors.md.
enum ActorPage {
    static func serve(_ id: String, _ store: any CoordinationStore, _ directory: ServiceDirectory) async throws {
        // Guide
        let system = ServiceActorSystem(directory: directory)
        let carts = ActorKind(Cart.self) { key in Cart(actorSystem: system) }
        let actors = ActorHost(system, instance: id, kinds: [carts])

        var settings = HostSettings()
        settings.rpcPort = 0
        let host = ServiceHost("carts", id: id, store: store, settings: settings, services: [actors], rpc: [actors.rpc])
        try await host.run()
        // End
    }

    static func call(_ system: ServiceActorSystem) async throws -> Int {
        // Guide
        let cart = try system.actor(Cart.self, key: "ada", of: "carts")
        let count = try await cart.add("nest-box")
        // End
        return count
    }
}
