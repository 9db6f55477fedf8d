import ApusCoordination
import ApusPrimitives
import ApusSecurity
import Logging

@testable import ApusApp
@testable import shop

/// Fakes the cart, inventory and payment of one order, behind a network that loses, delays and duplicates calls.
///
/// They follow the rules of the real services: every call is idempotent, a compensation works even if its step never
/// ran, and a step after its compensation is rejected.
final class FakePeers: PeerTransport {
    enum Cart: Sendable { case untouched, taken, restored }
    enum Stock: Sendable { case untouched, held, sold, expired, released }
    enum Money: Sendable { case untouched, taken, declined, givenBack, cancelled }

    /// The network's effect on one call.
    enum Fault: CaseIterable, Sendable { case none, requestLost, responseLost, late, duplicated }

    struct Lost: Error {}
    struct UnknownMethod: Error {}

    struct State: Sendable {
        var random: SeededRandom
        /// The number of calls in ten that suffer a fault.
        var faultsInTen: Int
        var cartChanged = false
        /// The number of reservations in ten that find no stock. The next attempt may succeed.
        var outOfStockInTen = 0
        var declines = false
        /// Whether a reservation with a lease expires before its commit.
        var expires = false

        var cart = Cart.untouched
        var stock = Stock.untouched
        var money = Money.untouched
        var underway: [@Sendable (inout State) -> Void] = []
    }

    let state: Locked<State>

    init(seed: UInt64, faultsInTen: Int) {
        var random = SeededRandom(seed: seed)
        var state = State(random: random.split(), faultsInTen: faultsInTen)
        state.cartChanged = Int.random(in: 0..<8, using: &random) == 0
        state.outOfStockInTen = [0, 0, 0, 0, 3, 10].randomElement(using: &random) ?? 0
        state.declines = Int.random(in: 0..<4, using: &random) == 0
        state.expires = Int.random(in: 0..<8, using: &random) == 0
        self.state = Locked(state)
    }

    /// Delivers all delayed calls.
    func deliverLateCalls() {
        state.withLock { state in
            let underway = state.underway.shuffled(using: &state.random)
            state.underway = []
            for call in underway { call(&state) }
        }
    }

    func stopFaults() {
        state.withLock { $0.faultsInTen = 0 }
    }

    private func send(_ body: @escaping @Sendable (inout State) throws -> Void) throws {
        try state.withLock { state in
            if !state.underway.isEmpty, Int.random(in: 0..<3, using: &state.random) == 0 {
                let late = state.underway.remove(at: Int.random(in: 0..<state.underway.count, using: &state.random))
                late(&state)
            }
            let isFaulty = Int.random(in: 0..<10, using: &state.random) < state.faultsInTen
            switch isFaulty ? Fault.allCases.randomElement(using: &state.random) ?? .none : .none {
            case .none: try body(&state)
            case .requestLost: throw Lost()
            case .responseLost:
                try? body(&state)
                throw Lost()
            case .late:
                state.underway.append { try? body(&$0) }
                throw Lost()
            case .duplicated:
                state.underway.append { try? body(&$0) }
                try body(&state)
            }
        }
    }

    func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, at component: String) async throws
        -> Output
    {
        guard let output = try respond(to: method.signature.name, at: component) as? Output else {
            throw UnknownMethod()
        }
        return output
    }

    /// The names are spelled out, because other releases serve them too.
    private func respond(to method: String, at component: String) throws -> Any {
        switch (component, method) {
        case ("cart", "shop.Carts.CheckOut"):
            try send(Self.checkOut)
            return CartAPI.CheckoutResponse(orderID: "A", lines: [])
        case ("cart", "shop.Carts.Restore"):
            try send(Self.restore)
            return CartAPI.RestoreResponse(orderID: "A", version: 2)
        case ("inventory", "shop.Inventory.Hold"):
            state.withLock { $0.expires = false }
            try send(Self.reserve)
            return Reservation.State.held
        case ("inventory", "shop.Inventory.Reserve"):
            try send(Self.reserve)
            return Reservation.State.held
        case ("inventory", "shop.Inventory.Release"):
            try send(Self.release)
            return Reservation.State.released
        case ("inventory", "shop.Inventory.Commit"):
            try send(Self.commit)
            return Reservation.State.committed
        case ("payment", "shop.Payments.Charge"):
            try send(Self.charge)
            return Charge.State.approved
        case ("payment", "shop.Payments.Refund"):
            try send(Self.refund)
            let money = state.withLock { $0.money }
            let charge: Charge.State = money == .cancelled ? .cancelled : money == .declined ? .declined : .refunded
            return charge
        default: throw UnknownMethod()
        }
    }

    private static func checkOut(_ state: inout State) throws {
        switch state.cart {
        case .untouched:
            if state.cartChanged { throw Problem("cart-changed", status: 409, detail: "changed") }
            state.cart = .taken
        case .taken: break
        case .restored: throw Problem("cart-restored", status: 409, detail: "restored")
        }
    }

    private static func restore(_ state: inout State) { state.cart = .restored }

    private static func reserve(_ state: inout State) throws {
        switch state.stock {
        case .untouched, .expired:
            if Int.random(in: 0..<10, using: &state.random) < state.outOfStockInTen {
                throw Problem("out-of-stock", status: 409, detail: "out of stock")
            }
            state.stock = .held
        case .held, .sold: break
        case .released: throw Problem("reservation-released", status: 409, detail: "released")
        }
    }

    private static func release(_ state: inout State) { state.stock = .released }

    private static func charge(_ state: inout State) throws {
        switch state.money {
        case .untouched:
            state.money = state.declines ? .declined : .taken
            if state.declines { throw Problem("card-declined", status: 402, detail: "card declined") }
        case .taken: break
        case .declined: throw Problem("card-declined", status: 402, detail: "card declined")
        case .givenBack, .cancelled: throw Problem("charge-called-off", status: 409, detail: "cancelled")
        }
    }

    private static func refund(_ state: inout State) {
        switch state.money {
        case .untouched: state.money = .cancelled
        case .taken: state.money = .givenBack
        case .declined, .givenBack, .cancelled: break
        }
    }

    private static func commit(_ state: inout State) throws {
        switch state.stock {
        case .held where state.expires:
            state.stock = .expired
            throw Problem("out-of-stock", status: 409, detail: "sold to somebody else meanwhile")
        case .held: state.stock = .sold
        case .sold: break
        case .untouched, .expired, .released:
            throw Problem("no-reservation", status: 404, detail: "nothing is reserved")
        }
    }
}

/// Returns the steps of an order, with peers whose calls go to `transport`.
func orderSteps(over transport: any PeerTransport, store: OrderStore, clock: WallClock) -> OrderSteps {
    let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    var environment = ComponentEnvironment(
        instance: ComponentInstance(Orders.name), components: [], database: nil, store: EmbeddedStore(), logger: logger)
    environment.transport = transport
    return OrderSteps(
        carts: Peer(Carts.name, key: nil, from: environment),
        inventory: Peer(Inventory.name, key: nil, from: environment),
        payments: Peer(Payments.name, key: nil, from: environment), store: store, clock: clock, logger: logger)
}
