import ApusConsole
import Testing

@testable import shop

struct DashboardPageTests {
    private func page(_ services: [DashboardSnapshot.Service] = [], orders: [RecentOrder] = []) -> String {
        DashboardSnapshot(takenAt: 1_700_000_000_000, services: services, orders: .init(list: orders)).page.content.text
    }

    private func order(_ status: String = "pending", name: String = "Mug", steps: [OrderStep] = []) -> RecentOrder {
        RecentOrder(
            id: "01HF7YAT00", status: status, reason: status == "cancelled" ? "card declined" : nil, total: 12_305,
            currency: "EUR",
            lines: [.init(productID: "mug", name: name, unitPrice: 12_305, quantity: 1, total: 12_305)],
            createdAt: 1_699_999_930_000, steps: steps)
    }

    @Test func itShowsEachInstanceWithItsHealthInWords() {
        let service = DashboardSnapshot.Service(
            name: "order",
            instances: [
                .init(id: "order-1", address: "127.0.0.1:4711", state: "ready, 3 ms", tone: .good),
                .init(
                    id: "order-2", address: "127.0.0.1:4712", state: "not ready", tone: .warning,
                    detail: "shutting down"),
                .init(id: "order-3", address: "127.0.0.1:4713", detail: "no response in 500 ms"),
            ])
        let html = page([service])
        #expect(html.contains("1 of 3 instances are ready"))
        for text in ["order-1", "127.0.0.1:4711", "ready, 3 ms", "not ready", "shutting down", "no response in 500 ms"]
        {
            #expect(html.contains(text), "\(text)")
        }
    }

    @Test func itShowsOrdersAndTheirSagasStepByStep() {
        let steps = [
            OrderStep(name: "create", phase: "succeeded", attempts: 1),
            OrderStep(name: "reserve", phase: "compensating", attempts: 1, undoAttempts: 3),
            OrderStep(name: "charge", phase: "failed", attempts: 2),
            OrderStep(name: "confirm", phase: "pending", attempts: 0),
        ]
        let html = page(orders: [order("cancelled", steps: steps)])
        for text in [
            "123.05 EUR", "1 min ago", "1 × Mug", "card declined", "compensating, 3 attempts", "failed, 2 attempts",
            "waiting",
        ] {
            #expect(html.contains(text), "\(text)")
        }
    }

    @Test(arguments: [
        ("15:53:32.756Z", "done in 12 ms"), ("15:53:35.999Z", "done in 3.2 s"), ("15:53:32.000Z", ">done<"),
        ("later", ">done<"),
    ])
    func aStepSaysHowLongItTook(_ end: String, _ text: String) {
        let step = OrderStep(
            name: "charge", phase: "succeeded", attempts: 1, startedAt: "2026-11-21T15:53:32.744Z",
            endedAt: "2026-11-21T" + end)
        #expect(page(orders: [order(steps: [step])]).contains(text))
    }

    @Test func `product names are escaped`() {
        let html = page(orders: [order(name: "<script>alert(1)</script>{{id}}")])
        #expect(!html.contains("<script>alert"))
        #expect(html.contains("&#60;script&#62;alert(1)&#60;/script&#62;{{id}}"))
    }

    @Test func `an empty shop shows placeholders`() {
        let html = page()
        #expect(html.contains("No service has registered yet."))
        #expect(html.contains("No orders yet."))
    }

    @Test func `the page is shown while the order service is unavailable`() {
        let snapshot = DashboardSnapshot(takenAt: 0, services: [], orders: .init(problem: "no instance"))
        let html = snapshot.page.content.text
        #expect(html.contains("The order service is not responding: no instance"))
        #expect(!html.contains("No orders yet."))
    }

    @Test(arguments: [(0, "0.00 EUR"), (5, "0.05 EUR"), (-205, "−2.05 EUR"), (Int64.max, "92233720368547758.07 EUR")])
    func money(_ minorUnits: Int64, _ text: String) {
        #expect(Money(minorUnits).text(in: "EUR") == text)
    }
}
