import Foundation

/// The mail about an event (RFC 5322; RFC 6532 for an address beyond ASCII).
///
/// Its headers hold only the validated address and order ID. Free text, such as names, is in the encoded body.
struct OrderMail {
    private static let usualBytes = 640
    private static let hexDigits = Array("0123456789ABCDEF".utf8)
    /// Of a quoted-printable line, without the `=` that continues it (RFC 2045, 6.7).
    private static let maxLineLength = 75

    let event: OrderEvent
    let name: String
    let address: EmailAddress

    var text: [UInt8] {
        var text: [UInt8] = []
        text.reserveCapacity(Self.usualBytes)
        func add(_ part: String) { text.append(contentsOf: part.utf8) }
        add("From: Apus Shop <orders@shop.example>\r\nTo: <")
        add(address.text)
        add(">\r\nSubject: Your order ")
        add(event.orderID)
        add(" was ")
        add(event.kind.rawValue)
        add("\r\nDate: ")
        add(date)
        add("\r\nMessage-ID: <")
        add(event.id)
        add("@shop.example>\r\nAuto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n")
        add("Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n")
        for line in body { Self.appendQuotedPrintable(line, to: &text) }
        return text
    }

    /// In English: the program never leaves the C locale.
    private var date: String {
        var (seconds, parts) = (time_t(event.time / 1000), tm())
        gmtime_r(&seconds, &parts)
        var text = [UInt8](repeating: 0, count: 32)
        let length = strftime(&text, text.count, "%a, %d %b %Y %H:%M:%S +0000", &parts)
        return String(decoding: text[..<length], as: UTF8.self)
    }

    private var body: [String] {
        let total = Money(event.total).text(in: event.currency)
        let news: [String]
        switch event.kind {
        case .placed:
            let lines = (event.lines ?? []).map {
                "  \($0.quantity) x \($0.name): \(Money($0.total).text(in: event.currency))"
            }
            news = ["We have received your order:", ""] + lines + ["", "Total: \(total)"]
        case .confirmed:
            news = ["Your order is confirmed. We have charged \(total) to your card."]
        case .cancelled:
            news = ["Your order was cancelled, and you pay nothing.", event.reason].compactMap(\.self)
        }
        return ["Hello \(name),", ""] + news + ["", "Apus Shop"]
    }

    private static func appendQuotedPrintable(_ line: String, to text: inout [UInt8]) {
        var start = text.count
        var remaining = line.utf8.count
        for byte in line.utf8 {
            remaining -= 1
            let isInnerSpace = byte == UInt8(ascii: " ") && remaining > 0
            let isLiteral = isInnerSpace || (33...126).contains(byte) && byte != UInt8(ascii: "=")
            if text.count - start + (isLiteral ? 1 : 3) > maxLineLength {
                text.append(contentsOf: "=\r\n".utf8)
                start = text.count
            }
            if isLiteral {
                text.append(byte)
            } else {
                text += [UInt8(ascii: "="), hexDigits[Int(byte >> 4)], hexDigits[Int(byte & 15)]]
            }
        }
        text.append(contentsOf: "\r\n".utf8)
    }
}
