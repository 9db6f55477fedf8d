import ApusPrimitives
import ApusSiteHealth
import TestSupport
import Testing

@testable import ApusDNS

struct SteeringPlanTests {
    private static let methods: [SteeredName.Method] = [.distance, .latency, .weight, .load, .failover]
    private static let conditions: [SiteCondition] = [.up, .unknown, .draining, .minority, .starting, .down]

    /// Site number n is called "n", has the address 10.0.0.n, and responds to probes unless it is down or unknown.
    private func plan(
        _ conditions: [SiteCondition], loads: [Double] = [], weights: [Int] = [], hasMajority: Bool = true,
        configure: (inout SteeredName) -> Void = { _ in }
    ) -> SteeringPlan {
        let sites = conditions.indices.map {
            SteeredSite(name: "\($0)", addresses: ["10.0.0.\($0)"], weight: weights.isEmpty ? 100 : weights[$0])
        }
        let statuses = conditions.enumerated().map { index, condition in
            SiteStatus(
                name: "\(index)", condition: condition, isReachable: condition != .down && condition != .unknown,
                latency: .milliseconds(100 - index), load: loads.isEmpty ? 0 : loads[index])
        }
        var name = SteeredName(name: .root, sites: sites)
        configure(&name)
        return SteeringPlan(name, local: "0", view: SiteView(sites: statuses, hasMajority: hasMajority))
    }

    /// Returns how many of 100 responses contain each site, for evenly spread random numbers.
    private func percentages(_ plan: SteeringPlan, region: NetworkTable.Region? = nil) -> [Int] {
        var counts = plan.name.sites.map { _ in 0 }
        for step in 0..<UInt64(100) {
            for record in plan.records(.ipv4, region: region, luck: (2 * step + 1) * (UInt64.max / 200)) {
                counts[Int(record.data[3])] += 1
            }
        }
        return counts
    }

    @Test func `an address type that only an unhealthy site has is omitted while another site is up`() {
        let sites = [
            SteeredSite(name: "0", addresses: ["10.0.0.0"], weight: 100),
            SteeredSite(name: "1", addresses: ["2001:db8::1"], weight: 100),
        ]
        for condition in Self.conditions {
            let statuses = [SiteStatus(name: "0", condition: .up), SiteStatus(name: "1", condition: condition)]
            let plan = SteeringPlan(
                SteeredName(name: .root, sites: sites), local: "0", view: SiteView(sites: statuses, hasMajority: true))
            #expect(plan.records(.ipv6, region: nil, luck: 0).isEmpty == (condition != .up))
        }
    }

    @Test(arguments: Search.seeds(4, of: 1...500))
    func `no answer is empty, none has a worse site than it must, and the explanation is true`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        func pick<Value>(_ values: [Value]) -> Value { values[.random(in: values.indices, using: &random)] }
        for _ in 0..<150 {
            let conditions = (0..<pick([1, 2, 3, 5])).map { _ in pick(Self.conditions) }
            let (hasMajority, weights) = (
                pick([true, true, false]), conditions.map { _ in pick([0, 1, 100, 10_000]) }
            )
            let loads = conditions.map { _ in pick([0, 0.5, 0.95, 1, 7, -1, .nan]) }
            let plan = plan(conditions, loads: loads, weights: weights, hasMajority: hasMajority) {
                ($0.method, $0.maximumLoad) = (pick(Self.methods), pick([0, 0.9, 1]))
            }
            let region = NetworkTable.Region(
                origin: "", sites: conditions.indices.map { "\($0)" }.shuffled(using: &random))
            #expect([0, .max, random.next()].allSatisfy { !plan.records(.ipv4, region: region, luck: $0).isEmpty })
            let counts = percentages(plan, region: region)
            let answered = conditions.indices.filter { counts[$0] > 0 }
            if hasMajority, conditions.contains(.up) {
                #expect(answered.allSatisfy { conditions[$0] == .up } && counts.reduce(0, +) == 100)
                let hasWeight = conditions.indices.contains { conditions[$0] == .up && weights[$0] > 0 }
                #expect(answered.allSatisfy { weights[$0] > 0 } == hasWeight)
            }
            if hasMajority, conditions.contains(where: { $0 != .down }) {
                #expect(answered.allSatisfy { conditions[$0] != .down })
            }
            let explained = plan.explain(.ipv4, client: .unspecified, region: region).dropFirst().compactMap {
                Int($0.split(separator: " ")[2].dropLast())
            }
            #expect(explained.count == counts.count && zip(explained, counts).allSatisfy { abs($0 - $1) <= 1 })
        }
    }

    @Test func `each method shares as it says`() {
        let shares = Self.methods.map { method in
            percentages(plan([.down, .up, .up], loads: [0, 0, 0.5], weights: [5, 1, 3]) { $0.method = method })
        }
        #expect(shares == [[0, 0, 100], [0, 0, 100], [0, 25, 75], [0, 40, 60], [0, 100, 0]])
        #expect(percentages(plan([.up, .up, .up])) == [100, 0, 0])
        #expect(percentages(plan([.up, .up, .down]), region: .init(origin: "", sites: ["2", "1"])) == [0, 100, 0])
    }

    @Test func `a loaded site sheds by degrees, and only to one that has room`() {
        let shares = [0.9, 0.92, 0.95, 1].map { percentages(plan([.up, .up, .up], loads: [$0, 0, 0.99])) }
        #expect(shares == [[100, 0, 0], [80, 20, 0], [50, 50, 0], [0, 100, 0]])
        #expect(percentages(plan([.up, .up], loads: [1, 1])) == [100, 0])
    }

    @Test func `the last resorts are draining, minority, unknown, starting and down, in this order`() {
        let order: [SiteCondition] = [.down, .starting, .unknown, .minority, .draining, .up]
        for count in 1...order.count {
            #expect(percentages(plan(Array(order.prefix(count)))).firstIndex(of: 100) == count - 1)
        }
    }

    @Test func `before the first view, and when all are down, all are returned`() {
        #expect(percentages(SteeringPlan(plan([.up, .up]).name, local: "0", view: SiteView())) == [100, 100])
        #expect(percentages(plan([.unknown, .unknown, .unknown], hasMajority: false)) == [100, 100, 100])
        #expect(percentages(plan([.down, .down, .down])) == [100, 100, 100])
    }

    @Test func `a partitioned site points to those that may have the majority`() {
        func cut(_ conditions: [SiteCondition], _ answer: SteeredName.PartitionPolicy = .others) -> [Int] {
            percentages(plan(conditions, hasMajority: false) { $0.whenCutOff = answer })
        }
        #expect(cut([.minority, .unknown, .unknown]) == [0, 100, 100])
        #expect(cut([.up, .down, .down]) == [0, 100, 100])
        #expect(cut([.minority, .minority, .unknown, .unknown, .unknown]) == [0, 0, 100, 100, 100])
        #expect(cut([.minority, .unknown]) == [100, 100])
        #expect(cut([.minority, .up, .unknown]) == [0, 100, 0])
        #expect(cut([.minority, .unknown, .unknown], .all) == [100, 100, 100])
        #expect(cut([.minority, .unknown, .unknown], .local) == [100, 0, 0])
    }
}
