import ApusPrimitives
import ApusSiteHealth

/// The precomputed responses for one steered name and one view, so that a query only has to pick one.
struct SteeringPlan: Sendable {
    struct Candidate {
        let name: String
        let weight: Int
        /// From 0 to 1.
        let load: Double
        let records: [DNSRecord]
    }

    struct Pool {
        /// The sites of the best rank, in the order for a client whose location is unknown.
        var candidates: [Candidate] = []
        /// The addresses of all candidates if none is known to be up, so that clients can try each.
        var everything: [DNSRecord]?
    }

    /// A fully loaded site keeps a small share, so that the weights still apply when all sites are full.
    private static let minCapacity = 0.01

    let name: SteeredName
    let local: String?
    let view: SiteView
    private var (ipv4, ipv6) = (Pool(), Pool())

    init(_ name: SteeredName, local: String?, view: SiteView) {
        (self.name, self.local, self.view) = (name, local, view)
        var sites = name.sites.map {
            (site: $0, rank: SiteRank(of: $0.name, local: local, view: view, whenCutOff: name.whenCutOff))
        }
        if name.method == .distance || name.method == .latency {
            sites.sort { latency(of: $0.site.name) < latency(of: $1.site.name) }
        }
        (ipv4, ipv6) = (makePool(addressBytes: 4, from: sites), makePool(addressBytes: 16, from: sites))
    }

    /// The type that represents the name, as for ANY: A, unless there are no IPv4 candidates.
    var firstType: DNSRecord.Kind { ipv4.candidates.isEmpty ? .ipv6 : .ipv4 }

    func pool(_ type: DNSRecord.Kind) -> Pool { type == .ipv4 ? ipv4 : ipv6 }

    /// Returns no records if no usable site has an address of this type; see `makePool`.
    func records(_ type: DNSRecord.Kind, region: NetworkTable.Region?, luck: UInt64) -> [DNSRecord] {
        let pool = pool(type)
        guard !pool.candidates.isEmpty else { return [] }
        let chance = Double(luck >> 32) / 0x1p32
        var records =
            pool.everything ?? pool.candidates[choose(among: pool.candidates, region: region, chance: chance)].records
        // Shuffle the first record, because most clients use only that one.
        if records.count > 1 { records.swapAt(0, Int(luck & 0xFFFF) % records.count) }
        return records
    }

    /// The share of the queries that each candidate gets.
    func shares(among candidates: [Candidate], region: NetworkTable.Region?) -> [Double] {
        if name.method == .weight || name.method == .load {
            let total = candidates.reduce(0) { $0 + portion(of: $1) }
            return candidates.map { portion(of: $0) / total }
        }
        var shares = candidates.map { _ in 0.0 }
        let (first, next, spill) = order(among: candidates, region: region)
        shares[first] += 1 - spill
        shares[next] += spill
        return shares
    }

    /// - Parameter chance: from 0 to below 1.
    private func choose(among candidates: [Candidate], region: NetworkTable.Region?, chance: Double) -> Int {
        guard name.method == .weight || name.method == .load else {
            let (first, next, spill) = order(among: candidates, region: region)
            return chance < spill ? next : first
        }
        var rest = chance * candidates.reduce(0) { $0 + portion(of: $1) }
        for index in candidates.indices {
            rest -= portion(of: candidates[index])
            if rest < 0 { return index }
        }
        return candidates.count - 1
    }

    private func portion(of candidate: Candidate) -> Double {
        Double(max(candidate.weight, 1)) * (name.method == .load ? max(1 - candidate.load, Self.minCapacity) : 1)
    }

    /// The overflow grows gradually with the load, because moving all clients together would cause oscillation.
    private func order(among candidates: [Candidate], region: NetworkTable.Region?)
        -> (first: Int, next: Int, spill: Double)
    {
        func best(loadAtMost limit: Double) -> Int? {
            for site in name.method == .distance ? region?.sites ?? [] : [] {
                if let index = candidates.firstIndex(where: { $0.load <= limit && $0.name == site }) { return index }
            }
            return candidates.firstIndex { $0.load <= limit }
        }
        let first = best(loadAtMost: 1) ?? 0
        let excess = candidates[first].load - name.maximumLoad
        guard excess > 0, let next = best(loadAtMost: name.maximumLoad) else { return (first, first, 0) }
        return (first, next, excess / (1 - name.maximumLoad))
    }

    /// Returns a site's latency for ranking. The server's own site is always nearest, even on a busy machine.
    private func latency(of site: String) -> Int64 { site == local ? -1 : view[site]?.latency?.nanoseconds ?? .max }

    private func makePool(addressBytes: Int, from sites: [(site: SteeredSite, rank: SiteRank)]) -> Pool {
        let able = sites.filter { $0.site.addresses.contains { $0.count == addressBytes } }
        // Leave the pool empty if only the other address family has healthy sites, so that clients use that one.
        guard let best = able.map(\.rank).min(), best != .down || sites.allSatisfy({ $0.rank == .down }),
            best == .up || !sites.contains(where: { $0.rank == .up })
        else {
            return Pool()
        }
        var chosen = able.filter { $0.rank == best }.map(\.site)
        if chosen.contains(where: { $0.weight > 0 }) { chosen.removeAll { $0.weight == 0 } }
        let candidates = chosen.map { site in
            let load = view[site.name]?.load ?? 0
            return Candidate(
                name: site.name, weight: site.weight, load: load > 0 ? min(load, 1) : 0,
                records: site.addresses.filter { $0.count == addressBytes }.map {
                    .address($0, timeToLive: name.timeToLive)
                })
        }
        var seen = Set<DNSRecord>()
        return Pool(
            candidates: candidates,
            everything: best == .up ? nil : candidates.flatMap(\.records).filter { seen.insert($0).inserted })
    }
}
