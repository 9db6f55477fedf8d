import ApusPrimitives
import ApusSites
import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system, .alone)) struct SiteClientTests {
    private static let order = SiteRequest("POST", "/orders", body: [1])
    private static let keyedOrder = SiteRequest("POST", "/orders", headers: [("Idempotency-Key", "7")], body: [1])

    private let near: MockGateway
    private let far: MockGateway
    private let client: SiteClient

    /// Lists the far gateway first, so that the client has to choose by latency.
    init() async throws {
        (near, far) = (try await MockGateway("near"), try await MockGateway("far", probeDelay: .milliseconds(150)))
        var settings = SiteClientSettings()
        (settings.attemptTimeout, settings.probeInterval) = (.milliseconds(200), .milliseconds(20))
        client = try SiteClient(urls: [far.url, near.url], settings: settings)
        try await waitFor("near")
    }

    private func waitFor(_ site: String) async throws {
        try await eventually {
            try await client.send(SiteRequest("GET", "/")).site == site
                && client.ranking[0] == (site == "near" ? near : far).url
        }
    }

    @Test(arguments: [502, 503, nil])
    func `a repeatable request fails over from a failing or silent site, and the client later returns`(status: Int?)
        async throws
    {
        near.state.withLock { $0.orderStatus = status }
        let response = try await client.send(Self.keyedOrder)
        #expect(response.site == "far" && response.passedOver.count == 1)
        try await waitFor("near")
    }

    @Test func `a request that is not repeatable reaches one site only`() async throws {
        near.state.withLock { $0.orderStatus = 503 }
        #expect(try await client.send(Self.order).status == 503)
        try await waitFor("near")
        near.state.withLock { $0.orderStatus = 0 }
        #expect(await #expect(throws: SiteError.self) { try await client.send(Self.order) }?.code == .outcomeUnknown)
        #expect(far.state.withLock { $0.orders } == 0)
    }

    @Test func `any request fails over after a refused connection, and none waits beyond its deadline`() async throws {
        let (closed, later) = ("http://127.0.0.1:\(try await freePorts(1)[0])", try await MockGateway("later"))
        var settings = SiteClientSettings()
        (settings.probeInterval, settings.timeout) = (.seconds(3600), .milliseconds(300))
        let error = await #expect(throws: SiteError.self) {
            try await SiteClient(urls: [closed], settings: settings).send(Self.keyedOrder)
        }
        #expect(error?.code == .unreachable)
        near.state.withLock { $0.orderStatus = nil }
        await #expect(throws: SiteError.self) {
            try await SiteClient(urls: [near.url], settings: settings).send(Self.keyedOrder)
        }

        settings.timeout = .seconds(60)
        far.state.withLock { $0.name = "far; minority" }
        let client = try SiteClient(urls: [later.url, far.url], settings: settings)
        #expect(try await client.send(Self.order).site == "later")
        try await later.server.close()
        #expect(try await client.send(Self.order).site == "far")
    }

    @Test func `a site in a minority is avoided unless all sites are in one`() async throws {
        near.state.withLock { $0.name = "near; minority" }
        try await waitFor("far")
        far.state.withLock { $0.name = "far; minority" }
        try await waitFor("near")
        #expect(try await client.send(Self.order).remarks == ["minority"])
    }

    @Test func `the command says which site responded, and what is wrong with a request`() async throws {
        func run(_ words: String...) async throws -> (status: Int32, output: String) {
            try await ForeignProgram([BuiltProgram.url("apus").path, "site", "request", "--url", near.url] + words)
                .outcome()
        }
        let sent = try await run("-X", "POST", "-H", "Idempotency-Key: 1", "-d", "{}", "/orders")
        #expect(sent.status == 0 && sent.output.contains("200 from near (\(near.url)) after"), "\(sent.output)")
        #expect(try await run("orders").output.contains("begins with a slash"))
        #expect(try await run("-H", "A b: c", "/").output.contains("the header 'A b'"))
    }
}

/// Responds with status 200 and its name, and closes the connection.
private final class MockGateway: Sendable {
    struct State {
        var name: String
        /// The status for an order. With nil the gateway never responds, and with 0 it closes without a response.
        var orderStatus: Int? = 200
        var orders = 0
    }

    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = HTTPServerRequestPart

        let state: Locked<State>
        let probeDelay: TimeAmount
        var path = ""

        init(_ state: Locked<State>, probeDelay: TimeAmount) { (self.state, self.probeDelay) = (state, probeDelay) }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            if case .head(let head) = unwrapInboundIn(data) { path = head.uri }
            guard case .end = unwrapInboundIn(data) else { return }
            let (name, status) = state.withLock { state in
                if path == "/orders" { state.orders += 1 }
                return (state.name, path == "/orders" ? state.orderStatus : 200)
            }
            guard let status else { return }
            guard status != 0 else { return context.close(promise: nil) }
            let channel = context.channel
            let headers: HTTPHeaders = ["Apus-Site": name, "Content-Length": "0", "Connection": "close"]
            channel.eventLoop.scheduleTask(in: path == "/site" ? probeDelay : .zero) {
                let head = HTTPResponseHead(version: .http1_1, status: .init(statusCode: status), headers: headers)
                channel.write(HTTPServerResponsePart.head(head), promise: nil)
                channel.writeAndFlush(HTTPServerResponsePart.end(nil)).whenComplete { _ in channel.close(promise: nil) }
            }
        }
    }

    let state: Locked<State>
    let server: any Channel
    let url: String

    init(_ name: String, probeDelay: TimeAmount = .zero) async throws {
        let state = Locked(State(name: name))
        self.state = state
        // A free port can still have connections of an earlier test in TIME_WAIT.
        let bootstrap = ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
        server = try await bootstrap.childChannelInitializer { channel in
            channel.eventLoop.makeCompletedFuture {
                try channel.pipeline.syncOperations.configureHTTPServerPipeline()
                try channel.pipeline.syncOperations.addHandler(Handler(state, probeDelay: probeDelay))
            }
        }.bind(host: "127.0.0.1", port: freePorts(1)[0]).get()
        url = "http://127.0.0.1:\(server.localAddress?.port ?? 0)"
    }

    deinit { server.close(promise: nil) }
}
