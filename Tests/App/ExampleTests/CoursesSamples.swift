import ApusTesting
import Foundation

@testable import courses

extension Courses {
    /// A Sunday evening in March 2030, which is also after the beginning of an exploration.
    static let testStart = Date(timeIntervalSince1970: 1_900_000_000)
    static let testSecrets: [Secret: String] = [Bookings.hookSecret: "hook", Bookings.paymentsKey: "key"]
}

extension Course {
    static func sample(inDays days: Double = 10, seats: Int = 1, price: String = "49.90") -> Course {
        Course(
            id: UUID(), title: "Swimming", level: .beginner,
            startsAt: Courses.testStart.addingTimeInterval(days * 86_400),
            price: Decimal(string: price)!, seats: seats)
    }
}

/// A delivery of the payment provider's webhook.
struct PaymentDelivery {
    let body: String
    let headers: HTTPFields

    init(_ id: String, for booking: UUID, amount: String = "49.90", secret: String = "hook") throws {
        let json = #"{"id":"\#(id)","booking":"\#(booking)","amount":\#(amount)}"#
        let signature = try Bookings.hookFormat.signature(of: Array(json.utf8), secret: SecretValue(secret))
        body = json
        headers = [.init("X-Signature")!: signature]
    }
}
