import ApusPrimitives
import ApusSiteHealth

extension SteeringPlan {
    /// Returns the deciding rule and a line for each site, in ASCII because they are also sent as TXT records. `client`
    /// is the address that matched `region`.
    func explain(_ type: DNSRecord.Kind, client: IPAddress?, region: NetworkTable.Region?) -> [String] {
        let (pool, mnemonic) = (pool(type), type == .ipv4 ? "A" : "AAAA")
        let shares = pool.candidates.isEmpty ? [] : shares(among: pool.candidates, region: region)
        let sites = name.sites.map { site in
            let status = view[site.name]
            var facts = [status?.condition.rawValue ?? "unknown"]
            if status?.isReachable != true { facts.append("not reachable from here") }
            if site.name == local {
                facts.append("this server's site")
            } else if let latency = status?.latency {
                facts.append("\(Int((latency.seconds * 1000).rounded())) ms")
            }
            let candidate = pool.candidates.firstIndex { $0.name == site.name }
            if let candidate { facts.append("load \(Self.percent(pool.candidates[candidate].load))") }
            facts.append("weight \(site.weight)")
            if !site.addresses.contains(where: { $0.count == (type == .ipv4 ? 4 : 16) }) {
                facts.append("no \(mnemonic) address")
            }
            let share = candidate.map { pool.everything == nil ? shares[$0] : 1 } ?? 0
            return "\(site.name): in \(Self.percent(share)) of the answers (\(facts.joined(separator: ", ")))"
        }
        return ["\(name.name) \(mnemonic): \(rule(pool, client: client, region: region))"] + sites
    }

    private func rule(_ pool: Pool, client: IPAddress?, region: NetworkTable.Region?) -> String {
        if pool.candidates.isEmpty { return "an empty answer, because no usable site has such an address" }
        if SiteRank.isPartitioned(local, in: view) {
            let names = pool.candidates.map(\.name).joined(separator: ", ")
            return
                "this server's site has no majority and cannot determine the health of the others, so it returns \(names)"
        }
        if pool.everything != nil {
            return "no site is known to be up, so all sites in the best remaining condition are returned"
        }
        let spill =
            pool.candidates.contains { $0.load > name.maximumLoad }
            ? "; above a load of \(Self.percent(name.maximumLoad)), some clients overflow to the next site" : ""
        switch name.method {
        case .distance:
            guard let client, let region else {
                return "the client is in no known network, so the healthy site nearest to this server" + spill
            }
            let order = region.sites.joined(separator: ", ")
            return "\(client) is in a network of \(region.origin), so the first healthy site of \(order)" + spill
        case .latency: return "the healthy site nearest to this server" + spill
        case .failover: return "the first healthy site" + spill
        case .weight: return "healthy sites by weight"
        case .load: return "healthy sites by weight and spare capacity"
        }
    }

    private static func percent(_ share: Double) -> String { "\(Int((share * 100).rounded()))%" }
}
