import ApusCRDT
import ApusConsistency
import ApusPrimitives
import ApusRPC
import ApusSiteHealth
import ApusSites
import Logging

/// Records by key, each as JSON.
typealias SiteRecords = CRDTStore<MVRegister<Bytes>>

/// The other sites, as one process of the shop sees and calls them.
struct ShopSite: Sendable {
    let name: String
    /// In the order of the file.
    let others: [String]
    let network: SiteNetwork

    init(_ choice: SiteChoice, logger: Logger) {
        (name, others) = (choice.name, choice.map.sites.map(\.name).filter { $0 != choice.name })
        network = SiteNetwork(choice.map, local: name, logger: logger)
    }

    /// The other sites that answer from here.
    var reachable: [String] {
        let view = network.view
        return others.filter { view[$0]?.isReachable == true }
    }

    /// The other sites that answer from here and take orders.
    var open: [String] {
        let view = network.view
        return others.filter { view[$0]?.isReachable == true && view[$0]?.condition == .up }
    }

    var isDraining: Bool { network.drill == .drain }

    var notCaughtUp: Problem { unavailable("has not caught up with a majority of the sites since it started") }

    func unavailable(_ why: String) -> Problem {
        .unavailable("The site \(name) \(why). Try another site.", policy: "site", retryAfter: .seconds(1))
    }

    /// Where a customer's orders are taken: at home, else at one stand-in that all sites agree on. Nil is here.
    func site(of user: String, home: String) -> String? {
        let candidates = (open + (isDraining ? [] : [name])).sorted()
        guard !candidates.isEmpty else { return nil }
        let standIn = candidates[user.utf8.reduce(0) { $0 + Int($1) } % candidates.count]
        let chosen = candidates.contains(home) ? home : standIn
        return chosen == name ? nil : chosen
    }
}
