import ApusText
import ArgumentParser

struct BenchPlan: ParsableArguments, Sendable {
    enum Scenario: String, CaseIterable, ExpressibleByArgument, Codable {
        case orders
        case flashSale = "flash-sale"
        case boutique
    }

    /// The most units of a product that the shop accepts as its stock.
    static let maxStock: Int64 = 1_000_000_000
    /// As many of the shop's sample products as Online Boutique has.
    private static let boutiqueProducts: [String] = [
        "nest-box", "binoculars", "field-guide", "sky-notebook", "call-player", "enamel-mug", "wind-vane",
        "window-film", "rescue-kit",
    ]

    @Argument(help: "The scenario to run.")
    var scenario = Scenario.orders

    @Option(
        name: .customLong("buyers"),
        help: .init("1 to 100,000. Default: 64; 10,000 in a flash sale.", valueName: "number"))
    var givenBuyers: Int?

    @Option(
        help: .init(
            "Use an open model: start this many visits per second, regardless of latency.",
            discussion:
                "A visit that finds no free buyer waits, and that counts as latency. Default: the closed model.",
            valueName: "number"))
    var rate: Double?

    @Option(help: .init("How long to measure, after the ramp; a flash sale runs to its end.", valueName: "number"))
    var seconds = 10.0

    @Option(
        help: .init("The ramp-up time, in which the rate or the number of buyers rises from 0.", valueName: "seconds"))
    var ramp = 2.0

    @Option(
        name: .customLong("product"),
        help: .init(
            "The products to order, in rotation. Default: sky-notebook; first-light-print in a flash sale.",
            valueName: "id,…"))
    var givenProducts: String?

    @Option(help: .init("The stock that a flash sale begins with, where the bench can set it.", valueName: "number"))
    var pieces: Int64 = 100

    @Option(help: .init("The share of a flash sale's buyers whose card is declined, 0 to 1.", valueName: "share"))
    var declined = 0.1

    @Option(help: .init("The maximum number of connections, 1 to 4,000.", valueName: "number"))
    var connections = 1_000

    @Flag(help: "Omit the visitor who lists the products 20 times a second during orders and flash-sale.")
    var noBrowsing: Bool = false

    var buyers: Int { givenBuyers ?? (scenario == .flashSale ? 10_000 : 64) }

    var products: [String] {
        givenProducts?.split(separator: ",", omittingEmptySubsequences: false).map { String($0).plainCode.lowercased() }
            ?? (scenario == .boutique
                ? Self.boutiqueProducts : [scenario == .orders ? "sky-notebook" : "first-light-print"])
    }

    func validate() throws {
        func check<Number: Comparable>(_ value: Number?, _ flag: String, _ range: ClosedRange<Number>) throws {
            guard let value, !range.contains(value) else { return }
            throw ValidationError("\(flag): \(value) is out of range; use \(range.lowerBound) to \(range.upperBound)")
        }
        try check(givenBuyers, "--buyers", 1...100_000)
        try check(rate, "--rate", 0.1...1_000_000)
        try check(seconds, "--seconds", 0.1...86_400)
        try check(ramp, "--ramp", 0...3_600)
        try check(pieces, "--pieces", 0...Self.maxStock)
        try check(declined, "--declined", 0...1)
        try check(connections, "--connections", 1...4_000)
        guard products.allSatisfy({ $0.wholeMatch(of: /[a-z0-9_\-][a-z0-9_.\-]{0,254}/) != nil }) else {
            throw ValidationError(
                "--product: '\(givenProducts ?? "")' is not a list of product IDs, such as nest-box,star-map")
        }
        guard scenario != .flashSale || products.count == 1 else {
            throw ValidationError("--product: a flash sale has one")
        }
    }

    /// Returns when visit `number`, counted from 0, is due in the open model, in seconds after the start.
    func arrival(_ number: Int, at rate: Double) -> Double {
        let (count, inRamp) = (Double(number), rate * ramp / 2)
        return count < inRamp ? (2 * count * ramp / rate).squareRoot() : ramp + (count - inRamp) / rate
    }

    /// Spreads the declined cards evenly over the buyers.
    func card(ofBuyer number: Int) -> BenchBuyer.Card {
        Int(Double(number + 1) * declined) > Int(Double(number) * declined) ? .declines : .approves
    }
}
