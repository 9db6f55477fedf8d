import ApusApp
import ApusChannels
import ApusHTTP
import ApusPrimitives
import ApusText
import Foundation

/// A simulated customer. Latencies count from the scheduled time of a visit, which avoids coordinated omission.
struct BenchBuyer: Sendable {
    /// The long poll and the longest sleep on an estimate, both in milliseconds, and the timeout of an order.
    private static let wait = (request: 1_000, longestSleep: 15_000, order: Duration.seconds(600))

    /// The numbers of two cards of the shop's test bank.
    enum Card: String {
        case approves = "4242424242424242"
        case declines = "4000000000000002"
    }

    private struct Step: Decodable {
        let endedAt: String?

        enum CodingKeys: String, CodingKey { case endedAt = "ended_at" }
    }

    /// Gives an order's duration by the shop's clock. The buyer sleeps for the estimate, so its own timing is biased.
    private struct Ended: Decodable {
        let createdAt: String
        let steps: [Step]

        enum CodingKeys: String, CodingKey {
            case steps
            case createdAt = "created_at"
        }

        var milliseconds: Double? {
            guard let endedAt = steps.compactMap(\.endedAt).max(), let start = ISOTime(createdAt)?.date,
                let end = ISOTime(endedAt)?.date, end >= start
            else { return nil }
            return (end.timeIntervalSince(start) * 1000).rounded()
        }
    }

    let number: Int
    private let client: BenchClient
    private let tally: BenchTally
    private let credentials: String
    private var authorization = ""
    private var orderCount = 0
    private let time = TimeSource.continuous

    /// Signs up and logs in. `run` makes the e-mail address differ from those of other runs.
    init(_ number: Int, of run: String, client: BenchClient, tally: BenchTally) async throws {
        (self.number, self.client, self.tally) = (number, client, tally)
        credentials = #""email":"buyer-\#(number)@\#(run).bench.example","password":"\#(run) aloft""#
        let response = try await client.retrying("sign-up") { [credentials] in
            try await client.send("POST", "/users", body: #"{"name":"Buyer \#(number)",\#(credentials)}"#)
        }
        // 409 means that an earlier attempt succeeded, but its response was lost.
        guard [201, 409].contains(response.status) else { throw response.unexpected("sign-up") }
        try await logIn()
    }

    mutating func browse(_ path: String, due: MonotonicTime) async throws {
        let response = try await call("GET", path)
        guard response.status == 200 else { throw response.unexpected("GET \(path)") }
        tally.record(.browse, since: due)
    }

    mutating func add(_ quantity: Int, of product: String, due: MonotonicTime) async throws {
        let response = try await call(
            "POST", "/cart", body: #"{"product_id":"\#(product)","quantity":\#(quantity)}"#, unlessInCart: product)
        // 422 means that the cart is full of products that could not be ordered.
        guard [200, 422].contains(response.status) else { throw response.unexpected("POST /cart") }
        tally.record(.cart, since: due)
    }

    /// Orders the cart, and waits until the order has finished.
    mutating func order(with card: Card, due: MonotonicTime) async throws {
        orderCount += 1
        var response = try await call(
            "POST", "/orders", headers: "Idempotency-Key: \(orderCount)\r\n",
            body: #"{"card_number":"\#(card.rawValue)"}"#)
        guard ![422, 429].contains(response.status) else { return tally.count { $0.rejected += 1 } }
        guard response.status / 100 == 2, let id = response["id"] else { throw response.unexpected("POST /orders") }
        let (accepted, estimate) = (time.now(), response["estimated_wait_ms"].flatMap(Int.init))
        tally.record(.accepted, since: due)
        var backoff = Backoff(from: .milliseconds(10), to: .seconds(1))
        while response["status"] == "pending" {
            guard time.now() - accepted < Self.wait.order else { throw AppError("the order \(id) does not end") }
            // Far back in the queue, a long poll would only tie up a connection.
            let left = response["estimated_wait_ms"].flatMap(Int.init) ?? 0
            let isFar = left > Self.wait.request / 2
            if isFar { try await time.sleep(for: .milliseconds(min(left, Self.wait.longestSleep))) }
            let asked = time.now()
            response = try await call("GET", "/orders/\(id)?wait_ms=\(isFar ? 0 : Self.wait.request)")
            guard response.status == 200 else { throw response.unexpected("the order \(id) was accepted, and then") }
            let delay = backoff.next()
            // A long poll can end early, for example when its partition changes its owner.
            if !isFar, response["status"] == "pending" { try await time.sleep(until: asked + delay) }
        }
        let isConfirmed = response["status"] == "confirmed"
        tally.record(isConfirmed ? .confirmed : .cancelled, since: due)
        // Only a sample is measured, because decoding is expensive.
        let ratio = try estimate.flatMap { estimate in
            (number + orderCount) % 8 == 0
                ? try response.decode(Ended.self, of: id).milliseconds.map { $0 / Double(max(estimate, 1)) } : nil
        }
        tally.ended(.init(id: id, pays: card == .approves, isConfirmed: isConfirmed), ratioToEstimate: ratio)
    }

    /// - Parameter product: for `POST /cart`, which is not idempotent. After a lost response the cart is read first.
    private mutating func call(
        _ method: String, _ path: String, headers: String = "", body: String = "", unlessInCart product: String? = nil
    ) async throws -> BenchResponse {
        let isInDoubt = Locked(false)
        let response = try await client.retrying("\(method) \(path)") { [tally] failure in
            tally.count { if failure?.status == 503 { $0.refused += 1 } else { $0.unanswered += 1 } }
            if failure?.status != 503 { isInDoubt.withLock { $0 = true } }
        } _: { [client, tally, authorization] in
            if let product, isInDoubt.withLock({ $0 }) {
                let cart = try await client.send("GET", "/cart", headers: authorization)
                if cart.status != 200 || cart.body.contains(Array("\"\(product)\"".utf8)) { return cart }
            }
            defer { tally.count { $0.requests += 1 } }
            return try await client.send(method, path, headers: authorization + headers, body: body)
        }
        guard response.status == 401, response.text.contains("expired") else { return response }
        try await logIn()
        return try await call(method, path, headers: headers, body: body, unlessInCart: product)
    }

    private mutating func logIn() async throws {
        let response = try await client.retrying("login") { [client, credentials] in
            try await client.send("POST", "/auth/login", body: "{\(credentials)}")
        }
        guard let token = response["access_token"] else { throw response.unexpected("login") }
        authorization = "Authorization: Bearer \(token)\r\n"
    }
}
