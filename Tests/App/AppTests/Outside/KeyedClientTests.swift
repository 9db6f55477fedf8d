import ApusPrimitives
import ApusTesting
import Testing

struct KeyedClientTests {
    private struct Notifier: App {
        static let components: [any Component.Type] = [Hooks.self]
    }

    private struct Delivery: Codable {
        var tenant: String?
        var isBroken = false
        var isPublic = false
    }

    private struct Hooks: Component {
        /// Returns the status of the last delivery, or 0 if the client has rejected it.
        static let deliver = RPCMethod<[Delivery], Int>("Hooks.Deliver")

        static func build(_ app: ComponentContext) {
            app.expose(deliver, to: .anyone) { deliveries in
                var status = 0
                for delivery in deliveries {
                    let shared: OutboundClient = delivery.isPublic ? app.publicHTTP : app.http
                    let client: OutboundClient = delivery.tenant.map(shared.keyed) ?? shared
                    let url = "https://hooks.invalid/\(delivery.isBroken ? "broken" : "working")"
                    status = (try? await client.send("POST", url).status) ?? 0
                }
                return status
            }
        }
    }

    private let host: Fake = .http { OutboundResponse(status: $0.url.hasSuffix("broken") ? 500 : 200) }

    private func failures(of tenant: String?, isPublic: Bool = false) -> [Delivery] {
        Array(repeating: Delivery(tenant: tenant, isBroken: true, isPublic: isPublic), count: 120)
    }

    @Test(arguments: [false, true])
    func `one tenant's broken endpoint opens only its own breaker`(isPublic: Bool) async throws {
        try await Notifier.test(faking: [host], logLevel: .error) { app in
            let last: Int = try await app.call(Hooks.deliver, failures(of: "a", isPublic: isPublic))
            #expect(last == 0)
            #expect(try await app.call(Hooks.deliver, [Delivery(tenant: "a", isPublic: isPublic)]) == 0)
            #expect(try await app.call(Hooks.deliver, [Delivery(tenant: "b", isPublic: isPublic)]) == 200)
            #expect(try await app.call(Hooks.deliver, [Delivery(isPublic: isPublic)]) == 200)
        }
    }

    @Test func `beyond 4,096 keys, the breakers that were not used for the longest time are forgotten`() async throws {
        try await Notifier.test(faking: [host], logLevel: .error) { app in
            _ = try await app.call(Hooks.deliver, failures(of: "idle") + failures(of: "busy"))
            for first in stride(from: 0, to: 4_096, by: 512) {
                let others: [Delivery] = (first..<first + 512).map { Delivery(tenant: "\($0)") }
                #expect(try await app.call(Hooks.deliver, others + [Delivery(tenant: "busy")]) == 0)
            }
            #expect(try await app.call(Hooks.deliver, [Delivery(tenant: "idle")]) == 200)
        }
    }
}
