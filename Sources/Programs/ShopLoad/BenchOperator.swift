import ApusChannels
import ApusRPC
import ApusSecurity

/// The benchmark's requests to the private port of the dashboard.
struct BenchOperator: Sendable {
    private struct SaleStatus: Decodable {
        struct Orders: Decodable {
            let audit: BenchAudit
        }

        let orders: Orders?
    }

    /// The shop's auditor runs every five seconds, and leaves out the orders of the last 400 ms.
    private static let secondRoundMilliseconds: Int64 = 5_400
    private static let pollInterval: Duration = .milliseconds(500)
    private static let maxPolls: Int = 40

    let client: BenchClient
    let secret: String

    /// Thousands of sign-ups at the usual cost of a password hash would take an hour.
    func makeSignUpCheap() async throws {
        for (key, value) in [("scrypt_log2_n", 10), ("scrypt_p", 1)] {
            _ = try await call("PUT", "/internal/settings/user/\(key)", #"{"value":\#(value)}"#, NoContent.self)
        }
    }

    func restock(_ product: String, available: Int64) async throws {
        _ = try await call("PUT", "/internal/stock/\(product)", #"{"available":\#(available)}"#, NoContent.self)
    }

    /// Returns the auditor's status once it has checked all earlier orders twice, as a breach needs; nil if it is not running.
    func audit() async throws -> BenchAudit? {
        // The dashboard is on this machine, so both have the same clock.
        let due: Int64 = WallClock.system.milliseconds + Self.secondRoundMilliseconds
        for _ in 0..<Self.maxPolls {
            let audit: BenchAudit? = try await call("GET", "/internal/sale", "", SaleStatus.self).orders?.audit
            if let checkedAt = audit?.checkedAt, checkedAt >= due { return audit }
            try await TimeSource.continuous.sleep(for: Self.pollInterval)
        }
        return nil
    }

    private func call<Value: Decodable>(_ method: String, _ path: String, _ body: String, _ type: Value.Type)
        async throws -> Value
    {
        let what = "--dashboard: \(method) \(path)"
        return try await client.retrying(what) {
            try await client.send(method, path, headers: "Authorization: Bearer \(secret)\r\n", body: body)
        }.decode(
            type, of: what)
    }
}
