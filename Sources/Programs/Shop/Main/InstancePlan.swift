import ApusApp
import Foundation

/// Names the instances of a process by `SHOP_INSTANCES`, `SHOP_NUMBER` and `SHOP_NAME`. The names are stable over restarts.
enum InstancePlan {
    static let variableNames: [String] = ["SHOP_INSTANCES", "SHOP_NUMBER", "SHOP_NAME", "SHOP_INTERNAL_PORT"]
    private static let loopbackHosts: [String] = ["127.0.0.1", "::1", "localhost"]

    /// More would gain nothing, because the instances of a process share the same cores and database file.
    private static let counts: ClosedRange<Int> = 1...16

    /// Returns the instances that replace the default of one instance for each component in `settings`.
    static func instances(replacing settings: RuntimeSettings) throws -> [ComponentInstance] {
        let (variables, host) = (settings.variables, settings.instances[0].host)
        let first: Int = try variables.number("SHOP_NUMBER", in: 1...999) ?? 1
        guard first == 1 || settings.controlPlane != nil || settings.usesPostgresEngines else {
            throw AppError.invalid("SHOP_NUMBER: multiple processes need a shared control plane; set --endpoints")
        }
        if let name = variables["SHOP_NAME"], name.wholeMatch(of: /[A-Za-z0-9_.\-]{1,63}/) == nil {
            throw AppError.invalid("SHOP_NAME: '\(name)' is not 1 to 63 letters, digits, dots, dashes and underscores")
        }
        // Two hosts share no lock that would keep them from using the same number.
        let isLocal: Bool = Self.loopbackHosts.contains(host)
        let process: String? = variables["SHOP_NAME"] ?? (isLocal ? nil : host.replacing(":", with: "."))
        let parts: [String] = settings.instances.map(\.component)
        let port: Int = try variables.number("SHOP_INTERNAL_PORT", in: 0...65_535) ?? 0
        let counts: [String: Int] = try counts(in: variables, among: parts)
        return parts.flatMap { part in
            (first..<first + (counts[part] ?? 1)).map { number in
                var instance = ComponentInstance(part, suffix: "\(number)" + (process.map { "-\($0)" } ?? ""))
                instance.host = host
                instance.port = port
                return instance
            }
        }
    }

    /// Reads `3`, or `user=2,auth=3`.
    private static func counts(in variables: AppVariables, among parts: [String]) throws -> [String: Int] {
        func invalid(_ problem: String) -> AppError { .invalid("SHOP_INSTANCES: \(problem)") }
        func count(_ text: String) throws -> Int {
            if let number = Int(text), counts.contains(number) { return number }
            throw invalid("'\(text)' is not a number of instances; use 1 to \(counts.upperBound)")
        }
        let partitioned: [String] = ShopPart.partitioned.map(\.rawValue)
        if let text = variables["SHOP_INSTANCES"], Int(text) != nil {
            let number: Int = try count(text)
            let scalable: [String] = parts.filter { $0 != RunPlan.gateway && !partitioned.contains($0) }
            return scalable.reduce(into: [:]) { $0[$1] = number }
        }
        return try variables.list("SHOP_INSTANCES").reduce(into: [:]) { chosen, pair in
            let sides: [String] = pair.components(separatedBy: "=").map { $0.trimmingCharacters(in: .whitespaces) }
            guard sides.count == 2 else {
                throw invalid("'\(pair)' is neither a number nor service=number; try user=2")
            }
            guard sides[0] != RunPlan.gateway else {
                throw invalid("the gateway runs only once, because it owns the port")
            }
            guard !partitioned.contains(sides[0]) else {
                throw invalid("\(sides[0]) has one instance for each partition; add partitions with `shop reshard`")
            }
            guard parts.contains(sides[0]) else { throw invalid("'\(sides[0])' is no service of this process") }
            guard chosen.updateValue(try count(sides[1]), forKey: sides[0]) == nil else {
                throw invalid("'\(sides[0])' is given twice")
            }
        }
    }
}

extension ComponentInstance {
    /// The number after the component's name in its ID, which counts from 1.
    var number: Int { Int(id.dropFirst(component.count + 1).prefix { $0 != "-" }) ?? 1 }
}
