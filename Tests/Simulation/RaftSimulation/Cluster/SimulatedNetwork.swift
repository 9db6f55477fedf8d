import ApusPrimitives

/// The partitions of the network, and the message delays on the working links.
struct SimulatedNetwork {
    private var plan: FaultPlan
    private var random: SeededRandom
    private let size = FaultPlan.maximumNodes
    /// The number of partitions that cover each link, indexed by from × to.
    private var cuts: [Int]
    /// The time until which each link holds back its messages.
    private var heldUntil: [UInt64]
    /// When the last message on each link arrives, for links that keep the order.
    private var lastArrival: [UInt64]

    init(plan: FaultPlan, random: SeededRandom) {
        self.plan = plan
        self.random = random
        cuts = Array(repeating: 0, count: size * size)
        heldUntil = Array(repeating: 0, count: size * size)
        lastArrival = Array(repeating: 0, count: size * size)
    }

    /// Returns the arrival times of a message and its duplicate; none if it is lost.
    mutating func arrivals(from: Int, to: Int, at now: UInt64) -> (first: UInt64?, second: UInt64?) {
        let link = from * size + to
        if cuts[link] > 0 || random.chance(perMille: plan.dropPerMille) { return (nil, nil) }
        let first = arrival(on: link, at: now)
        guard random.chance(perMille: plan.doublePerMille) else { return (first, nil) }
        return (first, arrival(on: link, at: now))
    }

    private mutating func arrival(on link: Int, at now: UInt64) -> UInt64 {
        var time = now + random.number(plan.delay)
        if random.chance(perMille: plan.longDelayPerMille) { time += random.below(plan.longDelay) }
        if time < heldUntil[link] { time = heldUntil[link] + random.below(2_000) }
        if plan.keepsOrder {
            time = max(time, lastArrival[link] + 1)
            lastArrival[link] = time
        }
        return time
    }

    /// Returns the links of a random partition: one node or a group from the others, or a single link, in one direction
    /// or both. The leader is chosen more often than other nodes.
    mutating func drawPartition(nodes: Int, leader: Int?) -> [Int] {
        let isOneWay = random.oneIn(3)
        var inside = Set<Int>()
        switch random.below(6) {
        case 0: inside = [random.below(nodes)]
        case 1, 2: inside = [leader ?? random.below(nodes)]
        case 3:
            let from = leader ?? random.below(nodes)
            let to = random.below(nodes)
            return isOneWay ? [from * size + to] : [from * size + to, to * size + from]
        default: for node in 0..<nodes where random.oneIn(2) { inside.insert(node) }
        }
        var links: [Int] = []
        for from in 0..<nodes {
            for to in 0..<nodes where from != to && inside.contains(from) != inside.contains(to) {
                if !isOneWay || inside.contains(from) { links.append(from * size + to) }
            }
        }
        return links
    }

    mutating func partition(_ links: [Int]) {
        for link in links { cuts[link] += 1 }
    }

    mutating func mend(_ links: [Int]) {
        for link in links where cuts[link] > 0 { cuts[link] -= 1 }
    }

    /// The links to `node` from all others.
    func links(to node: Int, nodes: Int) -> [Int] {
        (0..<nodes).filter { $0 != node }.map { $0 * size + node }
    }

    func ends(of link: Int) -> (from: Int, to: Int) { (link / size, link % size) }

    /// Delays the messages on these links until `time`.
    mutating func hold(_ links: [Int], until time: UInt64) {
        for link in links { heldUntil[link] = max(heldUntil[link], time) }
    }

    /// Ends all message loss and long delays.
    mutating func heal(_ plan: FaultPlan) {
        self.plan = plan
        cuts = Array(repeating: 0, count: size * size)
    }
}
