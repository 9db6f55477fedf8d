import ApusConsistency
import ApusCoordination
import ApusPrimitives
import ApusSiteHealth
import ApusSites
import Foundation

enum SiteText {
    static func json(_ value: some Encodable) throws -> String {
        String(decoding: try JSONEncoder.forPeople.encode(value), as: UTF8.self)
    }

    static func status(_ survey: SiteSurvey) -> String {
        (survey.sites.flatMap(lines) + survey.warnings.map { "warning: \($0)" }).joined(separator: "\n")
    }

    static func services(_ sites: [SiteInstances]) -> String {
        sites.enumerated().flatMap { position, site in
            let age =
                site.ageMilliseconds.map { "replicated \(time($0)) ago" } ?? "not reached since the endpoint started"
            return ["\(site.site): \(site.instances.count) instances, \(position == 0 ? "its own registry" : age)"]
                + site.instances.map {
                    let address = SiteAddress(host: $0.host, port: $0.port)
                    return "  \($0.service)  \($0.id)  \(address)  \($0.isDraining ? "draining" : "\($0.health)")"
                }
        }.joined(separator: "\n")
    }

    static func drill(_ report: DrillReport) -> String {
        let order =
            switch report.drill {
            case .drain: "is draining"
            case .fail: "is simulating a failure"
            case nil:
                report.previousDrillMilliseconds.map { "returns after a drill of \(time($0))" } ?? "was not in a drill"
            }
        var lines = ["\(report.site) \(order)."]
        if let agreed = report.agreedMilliseconds { lines.append("Seen by the sites after \(time(agreed)).") }
        if let copied = report.copiedMilliseconds {
            lines.append(
                "\(report.drill == nil ? "Caught up in both directions" : "Fully replicated") after \(time(copied)).")
        }
        lines += section("Lost", report.lost)
        let wait = report.copiedMilliseconds.map {
            $0 + (report.drill == nil ? report.previousDrillMilliseconds ?? 0 : 0)
        }
        let span = report.drill == .fail ? " until it returns" : wait.map { " for up to \(time($0))" } ?? ""
        lines += section(report.delayed.isEmpty ? "Delayed" : "Delayed\(span)", report.delayed)
        if report.drill != .fail, !report.waitingFor.isEmpty { lines += section("Still unreplicated", report.uncopied) }
        return (lines + report.waitingFor.map { "Not complete: \($0)." }).joined(separator: "\n")
    }

    static func time(_ duration: Duration) -> String {
        switch abs(duration.seconds) {
        case ..<0.01: String(format: "%.1f ms", duration.seconds * 1000)
        case ..<1: String(format: "%.0f ms", duration.seconds * 1000)
        case ..<120: String(format: "%.1f s", duration.seconds)
        case ..<7200: String(format: "%.0f min", duration.seconds / 60)
        default: String(format: "%.1f h", duration.seconds / 3600)
        }
    }

    private static func time(_ milliseconds: Int64) -> String { time(.milliseconds(milliseconds)) }

    private static func section(_ title: String, _ stores: [DrillReport.Keys]) -> [String] {
        stores.isEmpty
            ? ["\(title): nothing."] : ["\(title):"] + stores.map { "  \($0.store): \(keys($0.names, of: $0.count))" }
    }

    private static func keys(_ names: [String], of count: Int) -> String {
        // Keys come from users, and go to a terminal.
        let shown = names.map { $0.unicodeScalars.map { $0.escaped(asASCII: false) }.joined() }
        return shown.joined(separator: ", ") + (count > names.count ? " and \(count - names.count) more" : "")
    }

    private static func lines(of site: SiteSurvey.Entry) -> [String] {
        let head = "\(site.name): \(site.condition.rawValue)"
        guard let status = site.status else {
            let first = [head] + site.failures.map { "  \($0)" }
            guard let last = site.lastReport else {
                return first + ["  no site has a report from it, so its unreplicated keys are unknown"]
            }
            return first + ["  last report \(time(last.ageMilliseconds)) ago; later changes are unknown"]
                + last.report.copies.flatMap(lines).map { "  \($0)" }
        }
        var facts = [head, "load \(Int((status.report.load * 100).rounded())) %"]
        if !status.view.hasMajority { facts.append("no majority") }
        if let drill = status.drill {
            facts.append("in the drill '\(drill.rawValue)' for \(time(status.drillMilliseconds ?? 0))")
        }
        let links = status.view.sites.filter { $0.name != site.name }.map { other in
            guard let latency = other.latency else { return "  does not reach \(other.name)" }
            let clock = other.clockOffset.map {
                ", whose clock is \(time(max($0, .zero - $0))) \($0 < .zero ? "behind" : "ahead")"
            }
            return "  reaches \(other.name) in \(time(latency))\(clock ?? "")"
        }
        return [facts.joined(separator: ", ")] + links + status.report.copies.flatMap(lines)
    }

    private static func lines(of copy: ReplicationProgress) -> [String] {
        let lags = copy.peers.map { peer in
            peer.age.map { "\(time($0)) behind \(peer.name)" } ?? "never caught up with \(peer.name)"
        }
        let uncopied =
            copy.uncopiedCount == 0 ? [] : ["    not yet replicated: \(keys(copy.uncopied, of: copy.uncopiedCount))"]
        return ["  \(copy.store): \(lags.isEmpty ? "no peers" : lags.joined(separator: ", "))"] + uncopied
    }
}
