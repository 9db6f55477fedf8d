import ApusHTTP
import ApusHosting
import Foundation
import Hummingbird
import NIOCore
import TestSupport
import TestTiers
import Testing

/// How a host ends responses and connections, and what the client observes.
struct EndingTests {
    private struct Broken: Error {}

    /// Adds `/whole` and `/broken`, whose bodies have no length and continue when `latch` opens.
    private static func addStreams(to router: Router<ServiceContext>, _ latch: Latch) {
        for path in ["/whole", "/broken"] {
            router.get(RouterPath(path)) { _, _ in
                Response(
                    status: .ok,
                    body: ResponseBody { writer in
                        try await writer.write(ByteBuffer(string: "begun"))
                        try await latch.wait()
                        guard path == "/whole" else { throw Broken() }
                        try await writer.finish(nil)
                    })
            }
        }
    }

    @Test(arguments: [("/whole", false), ("/broken", false), ("/whole", true)])
    func `a close-delimited body resets its connection if it is truncated`(path: String, stops: Bool) async throws {
        let latch = Latch()
        try await HostBench.run(
            changing: { $0.drainTimeout = .milliseconds(10) }, routes: { Self.addStreams(to: $0, latch) }
        ) { bench in
            let client = try await bench.connect()
            try await client.send("GET \(path) HTTP/1.0\r\n\r\n")
            try await eventually { client.receivedText.hasSuffix("begun") }
            if stops { await bench.stop() } else { latch.open() }
            try await client.waitUntilClosed()
            // After a regular end, the connection still takes a write.
            let wasReset = (try? await client.send("x")) == nil
            #expect(wasReset == (stops || path == "/broken"))
            await client.close()
        }
    }

    @Test(.tags(.system)) func `curl notices a truncated body over TLS`() async throws {
        let (latch, files) = (Latch(), try TemporaryDirectory())
        latch.open()
        try TestCertificates.server.write(toFile: files.file("chain"), atomically: false, encoding: .utf8)
        try TestCertificates.serverKey.write(toFile: files.file("key"), atomically: false, encoding: .utf8)
        try await HostBench.run(
            changing: { $0.tls = ServerTLS(chainFile: files.file("chain"), keyFile: files.file("key")) },
            routes: { Self.addStreams(to: $0, latch) }
        ) { bench throws in
            for path in ["/whole", "/broken"] {
                let url = "https://127.0.0.1:\(bench.port)\(path)"
                let curl = ForeignProgram(["curl", "-q", "-sSk", "--noproxy", "*", "--http1.0", "--no-alpn", url])
                let (status, output) = try await curl.outcome()
                #expect((status == 0) == (path == "/whole"), "\(output)")
            }
        }
    }

    @Test func `a client can finish a rejected upload, and then read the 413`() async throws {
        try await HostBench.run { bench in
            let client = try await bench.connect()
            try await client.send(HostBench.text("POST", "/", headers: "Content-Length: 3000000000\r\n"))
            // For longer than a connection lingers without input.
            for _ in 0..<6 {
                let next = ContinuousClock.now + .milliseconds(500)
                try await eventually { ContinuousClock.now >= next }
                try await client.send([UInt8](repeating: 7, count: 1000))
            }
            #expect(try await client.response().status == 413)
            await client.close()
        }
    }
}
