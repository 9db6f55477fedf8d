import Foundation

/// The mail about an event (RFC 5322; RFC 6532 for an address beyond ASCII).
///
/// Its headers hold only the validated address and order ID. Free text, such as names, is in the encoded body.
struct OrderMail {
    private static let usualBytes = 640
    /// With the terminating zero.
    private static let maxDateBytes = 32
    private static let hexDigits = Array("0123456789ABCDEF".utf8)
    /// Of a quoted-printable line, without the `=` that continues it (RFC 2045, 6.7).
    private static let maxLineLength = 75

    let event: OrderEvent
    let name: String
    let address: EmailAddress

    var text: [UInt8] {
        var text: [UInt8] = []
        text.reserveCapacity(Self.usualBytes)
        func add(_ part: String) {
            var part = part
            part.withUTF8 { text.append(contentsOf: $0) }
        }
        add("From: Apus Shop <orders@shop.example>\r\nTo: <")
        add(address.text)
        add(">\r\nSubject: Your order ")
        add(event.orderID)
        add(" was ")
        add(event.kind.rawValue)
        add("\r\nDate: ")
        appendDate(to: &text)
        add("\r\nMessage-ID: <")
        add(event.orderID)
        add(".")
        add(event.kind.rawValue)
        add("@shop.example>\r\nAuto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n")
        add("Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n")
        appendBody(to: &text)
        return text
    }

    /// In English: the program never leaves the C locale.
    private func appendDate(to text: inout [UInt8]) {
        var (seconds, parts) = (time_t(event.time / 1000), tm())
        gmtime_r(&seconds, &parts)
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: Self.maxDateBytes) { date in
            guard let start = date.baseAddress else { return }
            let length = strftime(start, date.count, "%a, %d %b %Y %H:%M:%S +0000", &parts)
            text.append(contentsOf: UnsafeBufferPointer(start: start, count: length))
        }
    }

    private func appendBody(to text: inout [UInt8]) {
        func add(_ line: String) {
            var line = line
            line.withUTF8 { Self.appendQuotedPrintable($0, to: &text) }
        }
        let total = Money(event.total).text(in: event.currency)
        add("Hello " + name + ",")
        add("")
        switch event.kind {
        case .placed:
            add("We have received your order:")
            add("")
            for line in event.lines ?? [] {
                add("  \(line.quantity) x \(line.name): \(Money(line.total).text(in: event.currency))")
            }
            add("")
            add("Total: " + total)
        case .confirmed: add("Your order is confirmed. We have charged \(total) to your card.")
        case .cancelled:
            add("Your order was cancelled, and you pay nothing.")
            if let reason = event.reason { add(reason) }
        }
        add("")
        add("Apus Shop")
    }

    private static func appendQuotedPrintable(_ line: UnsafeBufferPointer<UInt8>, to text: inout [UInt8]) {
        var start = text.count
        var remaining = line.count
        for byte in line {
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
        text.append(UInt8(ascii: "\r"))
        text.append(UInt8(ascii: "\n"))
    }
}
