import ApusApp
import ApusMail
import Foundation

struct ShopMail {
    static let defaultShopName: String = "Apus Shop"
    private static let userHeader: String = "X-Shop-User"
    /// The line "-- " before a signature, in quoted-printable.
    private static let signatureMark: [UInt8] = Array("\r\n--=20\r\n".utf8)

    let id: String
    let userID: String
    let subject: String
    let text: String
    let unixSeconds: Int64

    var fileName: String { id + ".eml" }

    func file(
        from sender: MailAddress, to recipient: MailAddress, named name: String,
        signedBy shopName: String = defaultShopName
    ) -> SpoolFile {
        var message = MailMessage(
            id: id, from: sender, to: [recipient], subject: subject,
            text: "Hello \(Self.oneLine(name)),\n\n\(text)\n\n-- \n\(shopName)\n", unixSeconds: unixSeconds)
        message.headers = [(Self.userHeader, userID)]
        return SpoolFile(name: fileName, text: message.bytes)
    }

    static func userID(in file: [UInt8]) -> String? { header(userHeader, in: file) }

    static func recipient(in file: [UInt8]) -> MailAddress? { header("To", in: file).flatMap(MailAddress.init) }

    /// Returns the file with the current sender, which the operator may have corrected since the mail was queued.
    static func replacingSender(in file: [UInt8], with sender: MailAddress) -> [UInt8] {
        guard file.starts(with: "From: ".utf8), let next = file.firstRange(of: Array("\r\nTo: ".utf8)) else {
            return file
        }
        return Array("From: \(sender.header)".utf8) + file[next.lowerBound...]
    }

    /// Returns false for a file that still needs repair after a power failure.
    static func isComplete(_ file: [UInt8]) -> Bool {
        func ends(with text: String) -> Bool { file.reversed().starts(with: text.utf8.reversed()) }
        guard !file.contains(0) else { return false }
        guard let mark = file.ranges(of: signatureMark).last else { return hasUnmarkedSignature(file) }
        // The signature is one line, and `=` would continue it.
        return mark.upperBound < file.count && ends(with: "\r\n") && !ends(with: "=\r\n")
    }

    /// Returns a user's text without line breaks and control characters, so that it cannot pose as a part of the mail.
    private static func oneLine(_ text: String) -> String {
        text.utf8.allSatisfy { (0x20..<0x7F).contains($0) } ? text : text.plainLine(separator: " ").withoutControls
    }

    private static func header(_ name: String, in file: [UInt8]) -> String? {
        let prefix: [UInt8] = Array("\(name): ".utf8)
        let lines: ArraySlice<ArraySlice<UInt8>> = file.split(separator: UInt8(ascii: "\n")).prefix { $0.count > 1 }
        return lines.first { $0.starts(with: prefix) }.map {
            String(decoding: $0.dropFirst(prefix.count).dropLast(), as: UTF8.self)
        }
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
        self.init(
            id: event.id, userID: event.userID, subject: "Your order \(event.orderID) was \(outcome)", text: text,
            unixSeconds: event.time / 1000)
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
