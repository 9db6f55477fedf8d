import ApusPrimitives
import TestSupport
import TestTiers
import Testing

/// Bounds the allocations of a GET with a token, on a kept connection to the debug build of an application.
///
/// Each bound is about a tenth above the count. The other routes of the application have limits, uploads and streams.
@Suite(.tags(.system)) struct RequestCountsTests {
    private static let rounds = 10
    private static let requestsPerRound = 8

    private struct Counts {
        var http1 = 0
        var http2 = 0
        var rateLimited = 0
    }

    @Test func `the allocations of a GET are bounded, with and without middleware, and on both protocols`() async throws
    {
        let plain = try await measure(hasMiddleware: false)
        let wrapped = try await measure(hasMiddleware: true)
        print("the allocations of a GET are \(plain), and with a middleware \(wrapped)")

        #expect(plain.http1 <= 430)
        #expect(plain.http2 <= 600)
        #expect(plain.rateLimited <= 550)
        #expect(wrapped.http1 <= 440)
        #expect(wrapped.http2 <= 605)
        #expect(wrapped.rateLimited <= 560)

        // These fail if a middleware or HTTP/2 takes a slower path, even after the plain GET has become cheaper.
        // The middleware adds about 7, and its bound leaves room for the variation of both counts.
        #expect(wrapped.http1 - plain.http1 <= 15)
        #expect(wrapped.http2 - plain.http2 <= 15)
        #expect(plain.http2 - plain.http1 <= 168)
    }

    private func measure(hasMiddleware: Bool) async throws -> Counts {
        let counter = try await AllocationCounter()
        var variables = counter.variables
        if hasMiddleware { variables["CROWDED_MIDDLEWARE"] = "1" }
        let counts = Locked(Counts())
        try await CrowdedProcess.run(variables: variables, hasSecondUser: false) { process in
            let ada = try await process.client("ada")
            let connection = try await RawConnection.connect(port: ada.port)
            func get(_ path: String) async throws -> String {
                try await connection.send(ada.text(of: "GET \(path)"))
                let response = try await connection.response(within: .seconds(60))
                try #require(response.header("cache-control") == (hasMiddleware ? "no-store" : nil))
                return response.bodyText
            }
            var client = try await HTTP2Client(ada)
            let measured = Counts(
                http1: try await allocations(by: counter) { try await get("/greetings/7") },
                http2: try await allocations(by: counter) { try await client.get("/greetings/7") },
                rateLimited: try await allocations(by: counter) { try await get("/limited/greetings/7") })
            counts.withLock { $0 = measured }
            await connection.close()
            await client.connection.close()
        }
        return counts.withLock { $0 }
    }

    /// Returns the allocations of one request, in the round that has the fewest.
    ///
    /// The first round also verifies the token. The rounds are short, so that some meet no background work even on a busy machine.
    private func allocations(by counter: AllocationCounter, of get: () async throws -> String) async throws -> Int {
        var fewest = Int.max
        for _ in 0..<Self.rounds {
            let before = try counter.count()
            for _ in 0..<Self.requestsPerRound {
                let body = try await get()
                try #require(body == #"{"id":7,"user":"ada"}"#)
            }
            fewest = min(fewest, try counter.count() - before)
        }
        try #require(fewest > 0, "the allocator is not preloaded")
        return fewest / Self.requestsPerRound
    }
}
