import ApusApp
import Foundation

/// The body of the payment provider's webhook. The user pays there, with the ID of the booking as the reference.
struct Payment: Codable { let id: String, booking: UUID, amount: Decimal }
struct Refund: Codable { let id: String }

extension Bookings {
    static let paymentsURL: Variable<URL> = .init("PAYMENTS_URL", description: "The API of the payment provider.")
    static let paymentsKey: Secret = .init("PAYMENTS_KEY")
    static let hookSecret: Secret = .init("PAYMENTS_HOOK_SECRET")
    static let hookFormat: WebhookFormat = .hex(header: "X-Signature")
    static let paid: WorkflowSignal<String> = .init("paid")
    static let refund: JobKind<String> = .init("refund")

    /// Declares the webhook and the refunds, and returns the workflow that holds a seat for a day.
    static func addPayments(to app: ComponentContext) -> WorkflowHandle<UUID, Void> {
        let checkout: WorkflowHandle<UUID, Void> = app.workflow(
            Workflow("checkout") { (id: UUID, step: WorkflowSteps) -> Void in
                if try await step.wait(for: paid, timeout: .seconds(86_400)) != nil { return }
                try await step("release", retry: RetryPolicy(maxAttempts: .max)) { try await release(id, in: app) }
            })

        let secret: SecretValue = app.secret(hookSecret)
        app.router.post("/hooks/payments") { request, context -> Response in
            let body: [UInt8] = try await app.verifyWebhook(
                request, context: context, format: hookFormat, secrets: [secret])
            let payment: Payment = try JSONCoding.decode(from: body)
            try await app.database.transaction { sql in
                // The provider repeats deliveries.
                let insert: SQLQuery = "INSERT INTO payments (id) VALUES (\(payment.id)) ON CONFLICT DO NOTHING"
                guard try sql.execute(insert) == 1 else { return }
                guard var booking = try find(payment.booking, in: sql), booking.status == .held,
                    booking.price == payment.amount
                else { return try app.enqueue(refund, payment.id, in: sql) }
                booking.payment = payment.id
                try change(booking, to: .paid, in: sql)
                try checkout.send(paid, payment.id, to: booking.id.uuidString, in: sql)
            }
            return .noContent
        }

        let url: String = app.variable(paymentsURL).appending(path: "refunds").absoluteString
        let key: SecretValue = app.secret(paymentsKey)
        app.job(refund) { payment, attempt in
            let headers: [String: String] = [
                "Authorization": "Bearer \(key.reveal())", "Idempotency-Key": attempt.idempotencyKey,
            ]
            let made: Refund = try await app.http.send("POST", url, headers: headers, json: ["payment": payment])
                .decode()
            app.logger.info("a payment was refunded", metadata: ["payment": "\(payment)", "refund": "\(made.id)"])
        }
        return checkout
    }

    /// A payment or a cancellation may have come since the timeout, and a crash repeats the step.
    private static func release(_ id: UUID, in app: ComponentContext) async throws {
        try await app.database.transaction { sql in
            guard let booking = try find(id, in: sql), booking.status == .held else { return }
            try change(booking, to: .cancelled, in: sql)
        }
    }
}
