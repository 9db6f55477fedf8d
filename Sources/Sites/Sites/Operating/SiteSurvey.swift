import ApusPrimitives
package import ApusSiteHealth

/// The status of all sites, as collected by a `SiteOperator`.
package struct SiteSurvey: Sendable, Codable {
    package struct Entry: Sendable, Codable {
        package var name: String
        /// The site's condition, as seen by another site that can reach a majority of the sites. If no such site knows
        /// the condition, this is the site's own view.
        package var condition: SiteCondition
        /// The status of the site's first responding endpoint, if any.
        package var status: SiteEndpointStatus?
        /// The error of each endpoint that did not respond.
        package var failures: [String]
        /// For a site that did not respond, the latest report that another site has kept.
        package var lastReport: SiteEndpointStatus.LastReport?
    }

    /// The largest difference between two sites' clocks that causes no warning.
    package static let clockTolerance = Duration.seconds(1)

    /// The status of each site, in the order of the site file.
    package var sites: [Entry]
    /// Warnings about clock skew, broken links, mismatched site files, and sites that allow connections without TLS.
    package var warnings: [String]

    package subscript(name: String) -> Entry? { sites.first { $0.name == name } }

    init(names: [String], statuses: [String: SiteEndpointStatus], failures: [String: [String]]) {
        let all = names.compactMap { statuses[$0] }
        sites = names.map { name in
            let others = names.filter { $0 != name }.compactMap { statuses[$0]?.view }.filter(\.hasMajority)
            let conditions = (others + [statuses[name]?.view].compactMap(\.self)).compactMap { $0[name]?.condition }
            let kept = all.flatMap(\.lastReports).filter { $0.site == name }
            return Entry(
                name: name, condition: conditions.first { $0 != .unknown } ?? .unknown, status: statuses[name],
                failures: failures[name] ?? [],
                lastReport: statuses[name] == nil ? kept.min { $0.ageMilliseconds < $1.ageMilliseconds } : nil)
        }
        warnings = []
        warnings = sites.flatMap(warnings(of:))
    }

    private func warnings(of site: Entry) -> [String] {
        guard let status = site.status else { return [] }
        var warnings = site.failures.map { "an endpoint of \(site.name) is unreachable: \($0)" }
        let names = status.view.sites.map(\.name)
        if names.sorted() != sites.map(\.name).sorted() {
            warnings.append("\(site.name) has a different site file, which lists \(names.joined(separator: ", "))")
        }
        for other in status.view.sites where other.name != site.name && status.drill != .fail {
            let responds = self[other.name]?.status.map { $0.drill != .fail } ?? false
            if !other.isReachable, responds {
                warnings.append(
                    "\(site.name) does not reach \(other.name)" + (status.failures[other.name].map { ": \($0)" } ?? ""))
            }
            if let offset = other.clockOffset, offset > Self.clockTolerance {
                warnings.append(
                    "the clock of \(other.name) is \(Int(offset.seconds.rounded())) s ahead of that of \(site.name)")
            }
        }
        return warnings
    }
}
