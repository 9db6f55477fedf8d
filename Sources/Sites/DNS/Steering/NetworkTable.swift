import ApusPrimitives

/// Maps client addresses to regions by longest-prefix match.
struct NetworkTable: Sendable {
    /// Clients that are sent to the same sites.
    struct Region: Sendable, Equatable {
        /// Where it is defined, for explanations.
        let origin: String
        /// The names of sites, the nearest first. Sites whose distance is unknown are omitted.
        let sites: [String]
    }

    struct Network: Hashable {
        let first: UInt128
        /// The prefix length, out of 128 bits.
        let bits: Int

        var last: UInt128 { first | UInt128.max >> bits }
    }

    struct Match {
        var region: Region?
        /// The address that matched: the client's subnet or the resolver's.
        var address: IPAddress?
        /// The prefix length, out of 128 bits, of the client subnets that have the same match (RFC 7871, 7.2.1).
        var scopeBits = 0
    }

    private let regions: [Region]
    /// Each range ends where the next begins, and together they cover all addresses.
    private var ranges: [(first: UInt128, region: Int?)] = [(0, nil)]

    /// - Parameter networks: distinct, each with its index in `regions`.
    init(regions: [Region] = [], networks: [(network: Network, region: Int)] = []) {
        self.regions = regions
        guard !networks.isEmpty else { return }
        // Reserve the IPv4-mapped block, so that no IPv6 network matches IPv4 clients.
        let ipv4 = Network(first: IPAddress(ipv4: 0).bits, bits: IPAddress.mappedBits)
        var entries: [(network: Network, region: Int?)] = networks.map { ($0.network, $0.region) }
        if !networks.contains(where: { $0.network == ipv4 }) { entries.append((ipv4, nil)) }
        var open: [(network: Network, region: Int?)] = []
        func close(before address: UInt128) {
            while let inner = open.last, inner.network.last < address {
                open.removeLast()
                begin(at: inner.network.last + 1, open.last?.region)
            }
        }
        for entry in entries.sorted(by: { ($0.network.first, $0.network.bits) < ($1.network.first, $1.network.bits) }) {
            close(before: entry.network.first)
            open.append(entry)
            begin(at: entry.network.first, entry.region)
        }
        close(before: .max)
    }

    private mutating func begin(at address: UInt128, _ region: Int?) {
        if ranges.last?.first == address { ranges.removeLast() }
        if ranges.isEmpty || ranges[ranges.count - 1].region != region { ranges.append((address, region)) }
    }

    /// Looks up the client's subnet, and falls back to the resolver's address.
    func locate(subnet: IPAddress?, resolver: IPAddress) -> Match {
        var match = Match()
        if let subnet {
            let index = range(of: subnet)
            // The shortest prefix that excludes the addresses just before and after the range.
            let before = index == 0 ? 0 : (subnet.bits ^ (ranges[index].first - 1)).leadingZeroBitCount + 1
            let after = index + 1 == ranges.count ? 0 : (subnet.bits ^ ranges[index + 1].first).leadingZeroBitCount + 1
            match.scopeBits = max(before, after)
            if let region = ranges[index].region { (match.region, match.address) = (regions[region], subnet) }
        }
        if match.region == nil, let region = ranges[range(of: resolver)].region {
            (match.region, match.address) = (regions[region], resolver)
        }
        return match
    }

    private func range(of address: IPAddress) -> Int {
        var (low, high) = (0, ranges.count)
        while high - low > 1 {
            let middle = (low + high) / 2
            if ranges[middle].first <= address.bits { low = middle } else { high = middle }
        }
        return low
    }
}

extension NetworkTable.Network {
    /// Also accepts a single address. Returns nil if bits are set after the prefix, which is usually a typo.
    init?(_ text: String) {
        guard !text.contains("%"), let block = AddressBlock(text), block.isAligned else { return nil }
        self.init(first: block.address.bits, bits: 128 - block.hostBits)
    }
}
