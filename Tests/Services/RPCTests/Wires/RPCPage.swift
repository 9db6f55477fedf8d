import ApusCoordination
import ApusHosting
import ApusPlacement
import ApusRPC
import Logging

/// The samples of docs/guides/services/rpc.md, compiled.
enum RPCPage {
    // Guide
    struct Factors: Codable { var a: Int, b: Int }

    enum Arith {
        static let multiply = RPCMethod<Factors, Int>("Arith.Multiply", .safe)

        static let service = RPCService("Arith") { service in
            service.on(multiply) { $0.a &* $0.b }
        }
    }
    // End

    static func serve() async throws {
        // Guide
        try await ServiceHost("arith", rpc: [Arith.service]).runService()
        // End
    }

    static func call(_ store: any CoordinationStore, _ logger: Logger) async throws -> Int {
        // Guide
        let directory = ServiceDirectory(store: store, logger: logger)  // a service: run it beside the client
        let client = ServiceClient(directory: directory)
        let product = try await client.call(Arith.multiply, Factors(a: 6, b: 7), of: "arith", by: .grpc)
        // End
        return product
    }

    static func stream(_ client: ServiceClient) async throws -> Int {
        // Guide
        let sum = RPCStreamingMethod<Int, Int>("Arith.Sum", streaming: .input)
        let total = try await client.call(sum, of: "arith") { numbers in
            for number in 1...100 { try await numbers.send(number) }
        } receiving: { answers in
            try await answers.reduce(0, +)
        }
        // End
        return total
    }

    enum Stock {
        static let count = RPCMethod<String, Int>("Stock.Count", .safe)
    }

    protocol StockStore: Sendable {
        func counts(of products: [String]) async throws -> [Int?]
    }

    static func batch(_ service: inout RPCService, _ store: any StockStore) {
        // Guide
        service.on(batch: Stock.count) { calls in
            let counts = try await store.counts(of: calls.map(\.input))  // one query; nil for an unknown product
            return counts.map { $0.map(Result.success) ?? .failure(Problem.notFound("No such product.")) }
        }
        // End
    }

    static func order(_ client: ServiceClient, _ userInput: String) async throws -> (Int, String) {
        // Guide
        struct Product: Codable { let id: String, price: Int }
        struct Charge: Codable { let order: String, amount: Int }
        struct Receipt: Codable { let id: String }

        let id = ServiceRequest.pathSegment(userInput)  // cannot leave its segment
        let product: Product = try await client.get("inventory", "/products/\(id)")
        let receipt: Receipt = try await client.post(
            "payment", "/charges", body: Charge(order: "o1", amount: 1200), idempotencyKey: "o1/charge")
        // End
        return (product.price, receipt.id)
    }

    static func near() -> ServiceClientSettings {
        // Guide
        var settings = ServiceClientSettings()
        settings.balancing = .lowestLatency
        settings.zone = ZonePreference("eu-1a")
        // End
        return settings
    }
}
