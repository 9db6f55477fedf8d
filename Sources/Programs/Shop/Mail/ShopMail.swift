import ApusApp
import Foundation

/// The subject and the text of a mail to a buyer, without its greeting and its signature.
struct ShopMail {
    struct Recipient: Sendable {
        let id: String
        let name: String
        let email: String
    }

    /// The header by which an erasure finds the files of a user.
    static let userHeader: String = "X-Shop-User"

    let subject: String
    let text: String

    func mail(to recipient: Recipient, signedBy shopName: String) -> Mail {
        Mail(
            to: recipient.email, subject: subject,
            text: "Hello \(Self.oneLine(recipient.name)),\n\n\(text)\n\n-- \n\(shopName)\n",
            headers: [Self.userHeader: recipient.id])
    }

    static func userID(in message: String) -> String? { header(userHeader, in: message) }

    /// Returns the first line of a header of an encoded message.
    static func header(_ name: String, in message: String) -> String? {
        let prefix: String = "\(name): "
        let lines: [String] = Array(message.components(separatedBy: "\r\n").prefix { !$0.isEmpty })
        return lines.first { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
    }

    /// Returns a user's text without line breaks and control characters, so that it cannot pose as a part of the mail.
    private static func oneLine(_ text: String) -> String {
        text.utf8.allSatisfy { (0x20..<0x7F).contains($0) } ? text : text.plainLine(separator: " ").withoutControls
    }
}

extension ShopMail {
    /// - Parameters:
    ///   - contents: nil if the order service cannot supply them.
    ///   - origin: the public URL of the shop.
    init(_ event: OrderEvent, contents: OrderContents?, origin: String) {
        let outcome: String = event.isRefund && event.total > 0 ? "refunded" : event.kind.rawValue
        let lines: [OrderLine] = event.lines ?? contents?.lines ?? []
        let total: String = Money(event.total).text(in: event.currency)
        var text: String = "\(Self.summary(of: event, total: total, lines: lines))\n\nOrder \(event.orderID):\n"
        for line in lines {
            text += "  \(line.quantity) x \(Self.oneLine(line.name)): \(Money(line.total).text(in: event.currency))\n"
        }
        text += "  Total: \(total)\n"
        if let address = contents?.address {
            text += "\nDelivery address:\n"
            for row in address.rows { text += "  \(Self.oneLine(row))\n" }
        }
        text += "\nView your order:\n\(origin)\(OrderPages.path(of: event.orderID))"
        self.init(subject: "Your order \(event.orderID) was \(outcome)", text: text)
    }

    private static func summary(of event: OrderEvent, total: String, lines: [OrderLine]) -> String {
        switch event.kind {
        case .placed: "We have received your order."
        case .confirmed where event.total == 0: "Your order is confirmed. It is free, so there is nothing to pay."
        case .confirmed: "Your order is confirmed. We have charged \(total) to your card."
        case .cancelled where event.isRefund && event.total > 0:
            "Your order was cancelled. We have refunded \(total) to your card." + reason(of: event, lines: lines)
        case .cancelled: "Your order was cancelled, and you pay nothing." + reason(of: event, lines: lines)
        }
    }

    /// Returns the reason for a cancellation after a line break, or nothing if there is none.
    private static func reason(of event: OrderEvent, lines: [OrderLine]) -> String {
        // The stored reason of a refund begins with a word that the mail would repeat, and that is wrong for a free order.
        let word: String = Refund.reasonPrefix
        guard let reason = event.reason, reason != word + "." else { return "" }
        return "\n"
            + oneLine(event.isRefund ? String(reason.trimmingPrefix(word + ": ")) : lines.namingProduct(in: reason))
    }
}
