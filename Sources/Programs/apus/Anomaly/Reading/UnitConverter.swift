/// Converts between the units in which dashboards print one metric: `ms` and `min`, `KiB` and `GB`, `req/s` and `K req/s`.
struct UnitConverter {
    /// One way to read a unit, as a multiple of a base unit.
    private struct Reading {
        let base: String
        let factor: Double
    }

    private static let seconds: [String: Double] = {
        let names: [(String, Double)] = [
            ("ns nanosecond", 1e-9), ("μs us microsecond", 1e-6), ("ms msec millisecond", 1e-3), ("s sec second", 1),
            ("m min minute", 60), ("h hr hour", 3600), ("d day", 86_400), ("w week", 604_800), ("y year", 31_536_000),
        ]
        var seconds: [String: Double] = [:]
        for (words, factor) in names {
            for word in words.split(separator: " ") {
                seconds[String(word)] = factor
                if word.count > 2 || word == "hr" { seconds["\(word)s"] = factor }
            }
        }
        return seconds
    }()
    /// Prefixes by their power of 1000. Grafana abbreviates large counts as `Mil`, `Bil` and `Tri`.
    private static let multiples: [[String]] = [
        ["k", "K"], ["M", "Mil"], ["G", "Bil", "B"], ["T", "Tri"], ["P", "Quadr"], ["E"],
    ]
    private static let fractions: [(prefix: String, factor: Double)] = [("m", 1e-3), ("μ", 1e-6), ("n", 1e-9)]
    private static let aliases: [String: String] = [
        "byte": "B", "bytes": "B", "Byte": "B", "Bytes": "B", "bit": "b", "bits": "b", "Bit": "b", "Bits": "b",
    ]

    /// Whether `KB` is 1024 bytes instead of 1000.
    var isBinary: Bool = false

    /// Returns how many of `target` make one `unit`, or nil if they measure different things.
    func factor(from unit: String, to target: String) -> Double? {
        if unit == target { return 1 }
        let targets = readings(of: target)
        for reading in readings(of: unit) {
            if let other = targets.first(where: { $0.base == reading.base }) { return reading.factor / other.factor }
        }
        return nil
    }

    private func readings(of unit: String) -> [Reading] {
        let currency: String = unit.filter(\.isCurrencySymbol)
        var amount: String = unit.filter { !$0.isCurrencySymbol }
        if amount.hasSuffix("bps") || amount.hasSuffix("Bps") { amount = "\(amount.dropLast(2))/s" }
        var period: Double?
        if let slash = amount.lastIndex(of: "/") {
            period = Self.seconds[amount[slash...].dropFirst().lowercased()]
            if period != nil { amount = String(amount[..<slash]) }
        }
        return scales(of: amount).map {
            Reading(base: currency + $0.base + (period == nil ? "" : "/s"), factor: $0.factor / (period ?? 1))
        }
    }

    private func scales(of unit: String) -> [Reading] {
        var scales: [Reading] = []
        if let seconds = Self.seconds[unit.count > 1 ? unit.lowercased() : unit] {
            scales.append(Reading(base: "s", factor: seconds))
        }
        func add(_ prefix: String, _ factor: Double, forBytes binary: Double? = nil, needsBase: Bool = false) {
            guard unit.hasPrefix(prefix), !needsBase || unit != prefix else { return }
            let rest = String(unit.dropFirst(prefix.count))
            let base: String = Self.aliases[rest] ?? rest
            scales.append(Reading(base: base, factor: isBinary && base == "B" ? binary ?? factor : factor))
        }
        add("", 1)
        var decimal: Double = 1
        var binary: Double = 1
        for prefixes in Self.multiples {
            decimal *= 1000
            binary *= 1024
            add(prefixes[0].uppercased() + "i", binary)
            // Alone, `B` may be bytes or billions, and `m` minutes or millions.
            for prefix in prefixes { add(prefix, decimal, forBytes: binary, needsBase: prefix == "B") }
        }
        for (prefix, factor) in Self.fractions { add(prefix, factor, needsBase: true) }
        return scales
    }
}
