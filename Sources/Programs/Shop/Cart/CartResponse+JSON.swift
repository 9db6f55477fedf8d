import ApusObservability

extension CartAPI.CartResponse {
    /// The same JSON as its `Codable` conformance gives, at a fraction of the cost.
    var json: [UInt8] {
        var text = JSONText()
        text.object { text in
            text.member("currency", currency)
            text.member("cut_off", flag: cutOff)
            text.member("degraded", flag: degraded)
            text.key("lines")
            text.array(lines) { text, line in
                text.object { text in
                    if let available = line.available { text.member("available", available) }
                    text.member("name", line.name)
                    text.member("product_id", line.productID)
                    text.member("quantity", line.quantity)
                    text.member("total", line.total.minorUnits)
                    text.member("unit_price", line.unitPrice.minorUnits)
                    text.member("withdrawn", flag: line.withdrawn)
                }
            }
            if let pricedAt { text.member("priced_at", pricedAt) }
            text.member("total", total.minorUnits)
            text.member("version", version)
        }
        return text.bytes
    }
}
