import ApusPrimitives
import ApusTesting
import Foundation
import NIOCore
import TestSupport
import Testing

@testable import ApusApp

/// A request that the provider may have carried out never looks like a rejected one.
struct UnknownOutcomeTests {
    struct Checkout: App {
        static let components: [any Component.Type] = [Till.self]
    }

    struct Till: Component {
        /// Returns the status of the response, or the kind of the error. An empty key is not sent.
        static let charge = RPCMethod<String, String>("Till.Charge")

        static func build(_ app: ComponentContext) {
            app.expose(charge, to: .anyone) { key in
                var client = app.http
                client.policy.deadline = .seconds(8)
                client.policy.attemptTimeout = .seconds(1)
                let headers = key.isEmpty ? [:] : ["Idempotency-Key": key]
                do {
                    return try await String(client.send("POST", "https://bank.invalid", headers: headers).status)
                } catch let problem as Problem {
                    return "\(problem.status) \(problem.slug ?? "")"
                }
            }
        }
    }

    private let conflict = OutboundResponse(status: 409)

    /// Returns a provider that gives these responses in turn, and then repeats the last. Nil is one that comes too late.
    private func provider(_ responses: [OutboundResponse?], in app: TestApp) -> Fake {
        let rest = Locked(responses)
        return .http { _ in
            if let response = rest.withLock({ $0.count > 1 ? $0.removeFirst() : $0[0] }) { return response }
            try await app.time.sleep(for: .seconds(60))
            return OutboundResponse()
        }
    }

    @Test func `a request that is in progress is repeated until its result is known`() async throws {
        try await Checkout.test(logLevel: .error) { app throws in
            let inUse = try OutboundResponse(status: 409, json: ["code": "idempotency_key_in_use"])
            let replayed = OutboundResponse(status: 409, headers: ["Idempotent-Replayed": "true"])
            let cases: [(responses: [OutboundResponse?], expected: String)] = [
                ([nil, conflict, conflict, conflict, conflict, .init(status: 201)], "201"),
                ([nil, conflict, .init(status: 402)], "402"), ([.init(status: 504), conflict, .init()], "200"),
                ([inUse, .init()], "200"), ([.init(status: 409, headers: ["Retry-After": "2"]), .init()], "200"),
                ([conflict, .init()], "409"), ([.init(status: 429), conflict, .init()], "409"),
                ([nil, replayed, .init()], "409"),
            ]
            for (index, (responses, expected)) in cases.enumerated() {
                app.fake([provider(responses, in: app)])
                let result = try await app.call(Till.charge, "key \(index)")
                #expect(result == expected, "case \(index)")
            }
        }
    }

    @Test func `a call that ends without a result says that the outcome is unknown`() async throws {
        try await Checkout.test(logLevel: .error) { app throws in
            let cases: [(key: String, responses: [OutboundResponse?], status: Int)] = [
                ("a", [nil, conflict], 504), ("b", [nil, .init(status: 429)], 502), ("c", [nil], 504), ("", [nil], 504),
            ]
            for (key, responses, status) in cases {
                app.fake([provider(responses, in: app)])
                let result = try await app.call(Till.charge, key)
                #expect(result == "\(status) outcome-unknown", "key \(key)")
                try await app.advance(by: .seconds(60))
            }
            app.fake([.http { _ in throw IOError(errnoCode: ECONNREFUSED, reason: "") }])
            #expect(try await app.call(Till.charge, "d") == "502 ")
        }
    }

    @Test func `only the newest 1,024 keys are remembered`() throws {
        let url = "https://bank.invalid"
        let host = try #require(OutboundHost(url: url))
        let requests = (0...1_024).map {
            OutboundRequest(
                method: "POST", url: url, headers: ["idempotency-key": "\($0)"], body: [], maxResponseBytes: 0,
                host: host, isForUser: false)
        }
        var keys = UnresolvedKeys()
        for request in requests { keys.insert(request, at: .zero) }
        #expect(!keys.contains(requests[0], at: .zero))
        #expect(keys.contains(requests[1], at: .zero))
    }

    @Test func `polling does not prolong the hour in which a key may be in progress`() throws {
        let url = "https://bank.invalid"
        let request = OutboundRequest(
            method: "POST", url: url, headers: ["idempotency-key": "a"], body: [], maxResponseBytes: 0,
            host: try #require(OutboundHost(url: url)), isForUser: false)
        let later = MonotonicTime.zero + .seconds(3_601)
        var keys = UnresolvedKeys()
        keys.insert(request, at: .zero, renews: false)
        #expect(keys.mayBeInProgress(request, isRepeatedWork: false, at: .zero))
        keys.insert(request, at: later, renews: false)
        #expect(!keys.mayBeInProgress(request, isRepeatedWork: true, at: later))
        keys.insert(request, at: later)
        #expect(keys.mayBeInProgress(request, isRepeatedWork: false, at: later))
    }

    @Test func `a later call with the same key does not take the conflict for a rejection either`() async throws {
        try await Checkout.test(logLevel: .error) { app throws in
            app.fake([provider([nil, conflict], in: app)])
            for _ in 1...2 { #expect(try await app.call(Till.charge, "a") == "504 outcome-unknown") }
            #expect(try await app.call(Till.charge, "b") == "409")
            // No provider works on one request for an hour.
            try await app.advance(by: .seconds(3_600))
            #expect(try await app.call(Till.charge, "a") == "409")
        }
    }
}
