import ApusObservability

extension OrderEvent {
    /// The same JSON as its `Codable` conformance gives, at a fraction of the cost.
    var json: [UInt8] {
        var text = JSONText()
        text.object { text in
            text.member("currency", currency)
            text.member("event", kind.rawValue)
            if let lines {
                text.key("lines")
                text.array(lines) { $1.write(to: &$0) }
            }
            text.member("order_id", orderID)
            if let reason { text.member("reason", reason) }
            text.member("refund", flag: refund)
            text.member("time_ms", time)
            text.member("total", total)
            text.member("user_id", userID)
        }
        return text.bytes
    }

    /// Reads what `json` writes, unless it is a refund, a number is negative or a string has an escape. Returns nil for everything else.
    init?(plainJSON bytes: [UInt8]) {
        var text = PlainJSON(bytes: bytes)
        guard let currency = text.string(after: #"{"currency":"#),
            let kind = text.string(after: #","event":"#).flatMap(Kind.init)
        else { return nil }
        var lines: [OrderLine]?
        if text.skip(#","lines":["#) {
            lines = []
            repeat {
                guard let name = text.string(after: #"{"name":"#),
                    let productID = text.string(after: #","product_id":"#),
                    let quantity = text.number(after: #","quantity":"#), let total = text.number(after: #","total":"#),
                    let unitPrice = text.number(after: #","unit_price":"#), text.skip("}")
                else { return nil }
                lines?.append(
                    OrderLine(productID: productID, name: name, unitPrice: unitPrice, quantity: quantity, total: total))
            } while text.skip(",")
            guard text.skip("]") else { return nil }
        }
        guard let orderID = text.string(after: #","order_id":"#) else { return nil }
        let reason = text.string(after: #","reason":"#)
        guard let time = text.number(after: #","time_ms":"#), let total = text.number(after: #","total":"#),
            let userID = text.string(after: #","user_id":"#), text.skip("}"), text.position == bytes.count
        else { return nil }
        self.init(
            kind: kind, orderID: orderID, userID: userID, time: time, total: total, currency: currency, lines: lines,
            reason: reason)
    }
}

/// Reads JSON of a known layout. A read that fails leaves the position unchanged.
private struct PlainJSON {
    /// Any number of this length fits `Int64`.
    private static let maxDigits = 18

    let bytes: [UInt8]
    private(set) var position = 0

    mutating func skip(_ literal: StaticString) -> Bool {
        guard let end = end(of: literal) else { return false }
        position = end
        return true
    }

    mutating func string(after literal: StaticString) -> String? {
        let quote = UInt8(ascii: "\"")
        guard let start = end(of: literal), start < bytes.count, bytes[start] == quote else { return nil }
        var end = start + 1
        while end < bytes.count, bytes[end] != quote, bytes[end] != UInt8(ascii: "\\"), bytes[end] >= 0x20 { end += 1 }
        guard end < bytes.count, bytes[end] == quote,
            let text = String(validating: bytes[start + 1..<end], as: UTF8.self)
        else { return nil }
        position = end + 1
        return text
    }

    mutating func number(after literal: StaticString) -> Int64? {
        let zero = UInt8(ascii: "0")
        guard let start = end(of: literal) else { return nil }
        var end = start
        var value: Int64 = 0
        while end < bytes.count, end - start < Self.maxDigits, bytes[end] &- zero < 10 {
            value = value * 10 + Int64(bytes[end] - zero)
            end += 1
        }
        guard end > start, bytes[start] != zero || end == start + 1 else { return nil }
        position = end
        return value
    }

    private func end(of literal: StaticString) -> Int? {
        let count = literal.utf8CodeUnitCount
        guard count <= bytes.count - position else { return nil }
        for index in 0..<count where bytes[position + index] != literal.utf8Start[index] { return nil }
        return position + count
    }
}
