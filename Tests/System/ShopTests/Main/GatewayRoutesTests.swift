import ApusApp
import ApusPrimitives
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import shop

/// Tests which requests the gateway may retry under the shop's routes.
struct GatewayRoutesTests {
    @Test func onlyOrdersAndCartsAreSentAgainWithTheirKey() async throws {
        let services = try await BreakingServices.start()
        try await ShopGateway.run(before: services.ports) { port in
            for (path, times) in [
                ("/orders", 2), ("/orders/1", 1), ("/cart", 2), ("/users", 1), ("/auth/login", 1), ("/auth/refresh", 1),
                ("/auth/logout", 1), ("/products", 1),
            ] {
                let before = services.seen
                let response = try await RawConnection.exchange(
                    "POST \(path) HTTP/1.1\r\nHost: a\r\nIdempotency-Key: k\r\nContent-Length: 2\r\n\r\n{}", port: port)
                #expect(response.status == 502, "\(path)")
                #expect(services.seen == before + times, "\(path)")
            }
        }
        try await services.stop()
    }

    @Test func `a retry after a lost response has no second effect`() async throws {
        try await ServiceBench.run { bench in
            let tokens = try await bench.newUser()
            let token = tokens.accessToken
            let proxies = try await LossyProxies.open(to: bench.port)
            try await ShopGateway.run(before: proxies.ports) { port in
                func post(_ path: String, _ body: String) async throws -> RawResponse {
                    try await RawConnection.exchange(
                        "POST \(path) HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer \(token)\r\nIdempotency-Key: k\r\n"
                            + "Content-Length: \(body.utf8.count)\r\n\r\n\(body)", port: port)
                }
                proxies.loseNextResponse()
                #expect(try await post("/cart", #"{"product_id":"enamel-mug","quantity":1}"#).status == 200)
                let cart = try await bench.call("GET", "/cart", token: token)
                #expect(try cart.decode(as: CartAPI.CartResponse.self).lines.map(\.quantity) == [1])

                proxies.loseNextResponse()
                #expect(try await post("/auth/refresh", #"{"refresh_token":"\#(tokens.refreshToken)"}"#).status == 502)
                let session = try await bench.call("GET", "/cart", token: token)
                #expect(session.status == 200, "a token that is used twice would have ended it")

                proxies.loseNextResponse()
                let card = #"{"card_number":"4242424242424242"}"#
                let order = try await post("/orders", card)
                #expect(proxies.hasLost && order.status == 200)
                let repeated = try await post("/orders", card)
                #expect(repeated.status == 200 && repeated.body == order.body)
                #expect(repeated.header("location") == order.header("location"))
                let orders = try await bench.call("GET", "/orders", token: token)
                #expect(
                    try orders.decode(as: OrderIDs.self).orders.map { "/orders/\($0.id)" } == [order.header("location")]
                )
            }
            try await proxies.close()
        }
    }
}

private struct OrderIDs: Decodable {
    struct Order: Decodable {
        let id: String
    }

    let orders: [Order]
}

/// Two instances of every service, which read a request and close the connection.
private struct BreakingServices: Sendable {
    private let listeners: [any Channel]
    private let requests: Locked<Int>

    static func start() async throws -> BreakingServices {
        let requests = Locked(0)
        var listeners: [any Channel] = []
        for _ in 0..<2 {
            listeners.append(
                try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                    .childChannelInitializer { channel in
                        channel.eventLoop.makeCompletedFuture {
                            try channel.pipeline.syncOperations.addHandler(Breaking(requests: requests))
                        }
                    }
                    .bind(host: "127.0.0.1", port: 0).get())
        }
        return BreakingServices(listeners: listeners, requests: requests)
    }

    /// The number of requests that arrived at least partly.
    var seen: Int { requests.withLock { $0 } }

    var ports: [Int] { listeners.compactMap(\.localAddress?.port) }

    func stop() async throws {
        for listener in listeners { try await listener.close() }
    }
}

private final class Breaking: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let requests: Locked<Int>
    private var hasRead = false

    init(requests: Locked<Int>) {
        self.requests = requests
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !hasRead else { return }
        hasRead = true
        requests.withLock { $0 += 1 }
        context.close(promise: nil)
    }
}
