import ApusApp
import ApusCRDT
import ApusConsistency
import ApusDeployment
import ApusPrimitives
import ApusRPC
import ApusSQL
import ApusSecurity
import TestSupport
import Testing

@testable import shop

struct CartReplicaTests {
    /// Two cart services with a database each, which replicate only in `meet`.
    private struct Pair {
        let time = ManualTime()
        var services: [CartService] = []
        var plain: [CartService] = []
        private var replicas: [CartReplica] = []
        private var links: [CRDTPeer] = []

        /// The first replica has its rows and its CRDTs in different databases, as a partition after the first has.
        init() async throws {
            let known = Locked<[CartReplica]>([])
            let lookUp: @Sendable ([String]) -> [Product] = { ids in
                #expect(ids.count <= Cart.maxLines)
                return ids.map {
                    Product(id: $0, name: $0, description: "", price: Money(1), currency: "EUR", available: 1)
                }
            }
            for index in 0..<2 {
                let database = try await Fixtures.database(CartStore.migrations)
                let first = index == 0 ? try await Fixtures.database(CartStore.migrations) : database
                let link = CRDTPeer("other") { try await known.withLock { $0[1 - index] }.store.changes(after: $1) }
                let clock = MovableClock(milliseconds: 1_700_000_000_000 + Int64(index) * 3_600_000).clock
                let store = CRDTStore<CartReplica.Counters>(
                    CartReplica.storeName, database: first, peers: [link], time: time.source,
                    milliseconds: { clock.milliseconds })
                let replica = CartReplica(store: store, database: database)
                known.withLock { $0.append(replica) }
                replicas.append(replica)
                links.append(link)
                services.append(CartService(database: database, replica: replica, lookUp: lookUp))
                plain.append(CartService(database: database, lookUp: lookUp))
            }
        }

        func meet() async throws {
            for replica in replicas { try await replica.adoptAll() }
            for index in [0, 1, 0] { try await replicas[index].store.catchUp(with: links[index]) }
        }

        func expectBoth(_ lines: [String: Int64], sourceLocation: SourceLocation = #_sourceLocation) async throws {
            try await meet()
            for service in services { #expect(try await service.quantities() == lines, sourceLocation: sourceLocation) }
        }
    }

    @Test func `two partitioned replicas change a cart, and nothing is lost`() async throws {
        let pair = try await Pair()
        let (here, there) = (pair.services[0], pair.services[1])
        try await here.put(["mug": 2, "pen": 1, "ink": 1])
        try await pair.meet()
        #expect(try await there.cart(of: "u").cutOff == nil)
        pair.time.advance(by: CartReplica.maxStaleness + .seconds(1))
        try await here.put(["mug": 1, "lamp": 1])
        try await here.remove("pen", from: "u")
        try await there.put(["mug": 4, "pen": 2])
        try await there.remove("ink", from: "u")
        #expect(try await there.cart(of: "u").cutOff == true)
        try await pair.expectBoth(["mug": 7, "pen": 2, "lamp": 1])
        #expect(try await there.cart(of: "u").cutOff == nil)
    }

    @Test func `a checkout takes what it saw, an addition elsewhere stays, and a cancelled order gives it back`()
        async throws
    {
        let pair = try await Pair()
        let (here, there) = (pair.services[0], pair.services[1])
        try await here.put(["mug": 3, "pen": 1])
        try await pair.meet()
        let seenThere = try await there.cartToOrder(of: "u").version
        #expect(try await here.order("o1") == ["mug": 3, "pen": 1])
        try await pair.meet()
        let late = try await CartServiceTests.problem {
            try await there.checkOut(.init(orderID: "o2", userID: "u", version: seenThere))
        }
        #expect(late.slug == "cart-changed")
        try await here.restore(.init(orderID: "o1", userID: "u", version: 0))
        try await pair.expectBoth(["mug": 3, "pen": 1])

        try await there.put(["mug": 2])
        #expect(try await here.order("o3") == ["mug": 3, "pen": 1])
        try await pair.expectBoth(["mug": 2])
    }

    @Test func `two replicas can both order a cart before they have synchronized`() async throws {
        let pair = try await Pair()
        try await pair.services[0].put(["mug": 1])
        try await pair.meet()
        for service in pair.services { #expect(try await service.order("o1") == ["mug": 1]) }
        try await pair.expectBoth([:])
    }

    @Test func `carts are kept when the setting is turned on, off and on again`() async throws {
        let pair = try await Pair()
        try await pair.plain[0].put(["mug": 5, "pen": 1])
        let before = try await pair.plain[0].cart(of: "u")
        try await pair.expectBoth(["mug": 5, "pen": 1])
        #expect(try await pair.services[0].cart(of: "u") == before)
        #expect(try await pair.plain[1].order("o1") == ["mug": 5, "pen": 1])
        try await pair.plain[1].put(["mug": 2])
        try await pair.services[0].put(["lamp": 1])
        try await pair.expectBoth(["mug": 2, "lamp": 1])
    }

    @Test func `concurrent additions to a cart in a partition all count once`() async throws {
        let pair = try await Pair()
        try await withThrowingDiscardingTaskGroup { [service = pair.services[0]] group in
            for _ in 0..<20 { group.addTask { try await service.put(["mug": 1]) } }
        }
        try await pair.expectBoth(["mug": 20])
    }

    @Test func `a merge beyond the limits of a cart shows the limits, and further products wait for room`() async throws
    {
        let pair = try await Pair()
        for (service, letter) in zip(pair.services, ["x", "y"]) {
            try await service.put(["a": 600])
            for number in 0..<50 { try await service.put(["\(letter)\(number)": 1]) }
        }
        try await pair.meet()
        let ordered = try await pair.services[1].order("o1")
        #expect(ordered.count == Cart.maxLines && ordered["a"] == Cart.maxQuantity)
        try await pair.expectBoth(["y9": 1])
    }

    @Test func `a change that the store has missed succeeds, and is shared later`() async throws {
        let first = try await Fixtures.database(CartStore.migrations)
        let missed = Locked<[String]>([])
        let replica = CartReplica(
            store: CRDTStore(CartReplica.storeName, database: first),
            database: try await Fixtures.database(CartStore.migrations),
            shareLater: { user in missed.withLock { $0.append(user) } })
        try await first.execute(
            "CREATE TRIGGER outage BEFORE INSERT ON apus_crdt_values BEGIN SELECT RAISE(ABORT, 'down'); END")
        _ = try await replica.change(of: "u") {
            try CartStore.add([.init(userID: "u", productID: "mug", quantity: 2)], $0)
        }
        #expect(missed.withLock { $0 } == ["u"])
        try await first.execute("DROP TRIGGER outage")
        try await replica.counters(of: "u")
        #expect(try await replica.store.value(of: "u", .eventual).value["mug"].value == 2)
    }

    @Test(arguments: [false, true])
    func `only a database without states gets those of its shared carts`(hasStates: Bool) async throws {
        let database = try await Fixtures.database(
            CartStore.migrations.filter { $0.name != CartReplica.firstStatesMigration.name })
        let store = CRDTStore<CartReplica.Counters>(CartReplica.storeName, database: database)
        for user in ["shared", "remote"] {
            try await store.update(user, .eventual) { cart, change in
                cart.update("mug") { $0.add(1, at: change.replica) }
            }
        }
        try await database.execute("INSERT INTO shared_carts VALUES ('shared', 1)")
        if hasStates { try await database.execute("INSERT INTO cart_states VALUES ('other', x'00')") }
        try await database.migrate(CartStore.migrations)
        let users = try await database.query("SELECT user_id FROM cart_states", as: String.self)
        #expect(users == [hasStates ? "other" : "shared"])
    }

    @Test(arguments: [
        (["SHOP_CARTS": "merge"], "SHOP_CARTS: 'merge'"), (["SHOP_CART_PEERS": "a:1"], "set --carts crdt"),
        (["SHOP_CARTS": "crdt", "SHOP_CART_LISTEN": "7400"], "SHOP_CART_LISTEN: '7400'"),
        (["SHOP_CARTS": "crdt", "SHOP_CART_LISTEN": "0.0.0.0:7400"], "add --mesh"),
        (["SHOP_CARTS": "crdt", "SHOP_CART_LISTEN": "127.0.0.1:7400"], "add --mesh"),
        (["SHOP_CARTS": "crdt", "SHOP_CART_PEERS": "a:1,b:70000"], "'b:70000'"),
        (["SHOP_CARTS": "crdt", "SHOP_CART_PEERS": "a:1,a:1"], "each address once"),
    ])
    func `a wrong setting is named`(environment: [String: String], message: String) {
        let error = #expect(throws: AppError.self) { try CartReplication(AppVariables(environment)) }
        #expect(error?.description.contains(message) == true)
    }

    @Test func `a plus joins the instances of one replica`() throws {
        let settings = try CartReplication(
            AppVariables(["SHOP_CARTS": "crdt", "SHOP_CART_PEERS": "a:1+a:2, b:1", "APUS_MESH": "1"]))
        #expect(settings?.peers.map(\.addresses.count) == [2, 1])
        #expect(try CartReplication(AppVariables()) == nil)
    }
}

extension CartService {
    fileprivate func put(_ lines: KeyValuePairs<String, Int64>) async throws {
        for (product, quantity) in lines { _ = try await add(.init(productID: product, quantity: quantity), to: "u") }
    }

    fileprivate func quantities() async throws -> [String: Int64] {
        Dictionary(uniqueKeysWithValues: try await cart(of: "u").lines.map { ($0.productID, $0.quantity) })
    }

    fileprivate func order(_ id: String) async throws -> [String: Int64] {
        let cart = try await cartToOrder(of: "u")
        try await checkOut(.init(orderID: id, userID: "u", version: cart.version))
        let taken = try await store.workingRecords.page(.init(after: "", before: "z")).records
        return taken.first { $0.orderID == id }?.quantities ?? [:]
    }
}
