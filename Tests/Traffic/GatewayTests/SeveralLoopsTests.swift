import ApusChannels
import ApusPrimitives
import NIOCore
import TestSupport
import TestTiers
import Testing

@testable import ApusGateway

struct SeveralLoopsTests {
    private func configure(_ settings: inout GatewaySettings) {
        ProxyBench.bePatient(&settings)
        (settings.eventLoopGroup, settings.threads) = (nil, 3)
        (settings.parkingThreshold, settings.idleTimeout) = (0, .seconds(3600))
    }

    @Test(.tags(.system)) func `every client gets its own responses, through updates, resets and parking`() async throws
    {
        let server = try await ScriptedServer.start { .ok($0.path + $0.bodyText) }
        try await Harness.run(routes: [ProxyBench.route(to: "api")], servers: [server], changing: configure) {
            harness in
            async let streams: Void = harness.h2("crowd")
            var connections: [RawConnection] = []
            for _ in 0..<9 { connections.append(try await harness.connect()) }
            for round in 0..<10 {
                for (number, connection) in connections.enumerated() {
                    let head = "POST /api/\(round)/\(number) HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\n"
                    try await connection.send(head + "a" + head + "b")
                }
                try await harness.update { $0.upstreamIdleTimeout = .seconds(30 + round % 2) }
                for (number, connection) in connections.enumerated() {
                    for body in ["a", "b"] {
                        #expect(try await connection.response().bodyText == "/api/\(round)/\(number)\(body)")
                    }
                }
                for worker in harness.gateway.serving.withLock({ $0 }) {
                    await worker.perform { $0.tidy(at: .now() + .seconds(20)) }
                }
            }
            try await streams
            for connection in connections { await connection.close() }
            try await eventually { harness.gateway.core.connectionCount == 0 }
            try await harness.expectQuiet()
        }
    }

    @Test func `a request that waits for a task is released before its event loop ends`() async throws {
        let (ended, isReleased) = (Signal<Bool>(), Locked(false))
        try await Harness.run(changing: configure) { harness in
            await harness.gateway.serving.withLock { $0[0] }.perform { worker in
                let promise = worker.loop.makePromise(of: Bool?.self)
                promise.futureResult.whenFailure { _ in isReleased.withLock { $0 = true } }
                worker.tasks.run({ try? await ended.value }, fulfilling: promise)
            }
        }
        #expect(isReleased.withLock { $0 })
        ended.send(true)
    }
}
