import ApusPrimitives
import Foundation

/// A name whose addresses are those of a site that is chosen for each query.
struct SteeredName: Sendable {
    enum Method: String, Sendable {
        /// The nearest to the client according to the network table; for unknown clients, like `latency`.
        case distance
        /// The nearest to this server.
        case latency
        /// At random, in proportion to the weights.
        case weight
        /// At random, in proportion to the weights times the capacity that is left.
        case load
        /// The first in the list.
        case failover
    }

    /// Which sites a server returns when its own site is alive but has no majority.
    enum PartitionPolicy: Sendable { case others, all, local }

    let name: DNSName
    /// Not empty, and each has an address.
    var sites: [SteeredSite]
    var method = Method.distance
    /// In seconds.
    var timeToLive: UInt32 = 3
    /// As a site's load rises from this to 1, a growing share of its clients overflows to the next site below it.
    var maximumLoad = 0.9
    var whenCutOff = PartitionPolicy.others
}

package struct SteeredSite: Sendable {
    /// In degrees.
    package typealias Location = (latitude: Double, longitude: Double)

    let name: String
    /// Each has 4 or 16 bytes.
    let addresses: [[UInt8]]
    let location: Location?
    var weight: Int

    /// - Parameter addresses: IP addresses; anything else is left out.
    package init(name: String, addresses: [String], location: Location? = nil, weight: Int = 100) {
        var seen = Set<[UInt8]>()
        self.addresses = addresses.compactMap(IPAddress.bytes).filter { seen.insert($0).inserted }
        (self.name, self.location, self.weight) = (name, location, weight)
    }

    /// Returns the names of the sites that have a location, sorted by great-circle distance.
    static func nearest(_ sites: [SteeredSite], to place: Location) -> [String] {
        let radians = Double.pi / 180
        let closeness = sites.compactMap { site in
            site.location.map { there in
                let (from, to) = (place.latitude * radians, there.latitude * radians)
                let turn = (place.longitude - there.longitude) * radians
                return (name: site.name, cosine: sin(from) * sin(to) + cos(from) * cos(to) * cos(turn))
            }
        }
        return closeness.sorted { $0.cosine > $1.cosine }.map(\.name)
    }
}
