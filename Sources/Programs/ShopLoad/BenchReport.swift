import ApusPrimitives
import ApusResilience
import ApusText
import Foundation

struct BenchReport: Codable, Sendable {
    /// Statistics of the requests that ended after the ramp-up. Latencies are in milliseconds, accurate to 6 %.
    struct Row: Codable, Sendable {
        let count: Int
        let perSecond: Double
        let p50: Double
        let p90: Double
        let p99: Double
        let max: Double

        enum CodingKeys: String, CodingKey {
            case count
            case perSecond = "per_second"
            case p50 = "p50_ms"
            case p90 = "p90_ms"
            case p99 = "p99_ms"
            case max = "max_ms"
        }
    }

    struct Sale: Codable, Sendable {
        let pieces: Int64
        let sold: Int
        let left: Int64
        /// The number of orders that got a unit although an earlier order with a valid card got none.
        let overtaken: Int
    }

    let scenario: BenchPlan.Scenario
    let buyers: Int
    /// The arrival rate of the open model.
    let rate: Double?
    let seconds: Double
    /// Covers the whole run, including the ramp-up.
    let totals: BenchTally.Counts
    let measured: [String: Row]
    /// The 10th, 50th and 90th percentile of the time that a queued order took, divided by the shop's estimate.
    let estimates: [Double]?
    var sale: Sale?
    var audit: BenchAudit?
    /// Whether the audit after the run passed. It runs only on a shop that the benchmark started itself.
    var isReconciled: Bool?
    /// The violated guarantees.
    var faults: [String] = []

    enum CodingKeys: String, CodingKey {
        case scenario, buyers, rate, seconds, totals, measured, estimates, sale, audit, faults
        case isReconciled = "books_agree"
    }

    init(_ plan: BenchPlan, _ tally: BenchTally.State, seconds: Double) {
        func rounded(_ value: Double) -> Double { (value * 100).rounded() / 100 }
        (scenario, buyers, rate, self.seconds, totals) = (
            plan.scenario, plan.buyers, plan.rate, rounded(seconds), tally.counts
        )
        measured = tally.latencies.reduce(into: [:]) { rows, entry in
            func milliseconds(_ rank: Double) -> Double { rounded((entry.value.quantile(rank)?.seconds ?? 0) * 1000) }
            rows[entry.key.rawValue] = Row(
                count: entry.value.count, perSecond: rounded(Double(tally.inWindow[entry.key] ?? 0) / seconds),
                p50: milliseconds(0.5),
                p90: milliseconds(0.9), p99: milliseconds(0.99), max: milliseconds(1))
        }
        let ratios = tally.estimates.sorted()
        estimates = ratios.isEmpty ? nil : [1, 5, 9].map { rounded(ratios[ratios.count * $0 / 10]) }
    }

    /// Checks a sale in which each buyer wanted one unit, and nobody else ordered.
    mutating func checkSale(of units: Int64, left: Int64, ends: [BenchTally.End]) {
        let paying = ends.filter(\.pays).sorted { $0.id < $1.id }
        let (sold, due) = (ends.count(where: \.isConfirmed), min(Int(units), paying.count))
        sale = Sale(
            pieces: units, sold: sold, left: left,
            overtaken: paying.drop(while: \.isConfirmed).count(where: \.isConfirmed))
        if sold != due { faults.append("\(sold) units were sold, and \(due) should have been") }
        if left != units - Int64(sold) { faults.append("\(left) of \(units) units are left after \(sold) were sold") }
    }

    mutating func add(_ audit: BenchAudit?) {
        self.audit = audit
        faults += (audit?.breaches ?? []).map { "\($0.subject): \($0.text)" }
    }

    var text: String {
        let rows = BenchTally.Kind.allCases.compactMap { kind in
            measured[kind.rawValue].map { row in
                [kind.rawValue, "\(row.count)"]
                    + [row.perSecond, row.p50, row.p90, row.p99, row.max].map { String(format: "%.1f", $0) }
            }
        }
        let model = rate.map { "open model, \($0) visits a second" } ?? (sale == nil ? "closed model" : "all at once")
        let lines = [
            "\(scenario.rawValue): \(buyers) buyers, \(model), \(seconds) s\n",
            TextTable.text([["", "count", "a second", "p50 ms", "p90 ms", "p99 ms", "max ms"]] + rows),
            "\(totals.requests) requests: \(totals.refused) rejected with 503, \(totals.unanswered) without a response, "
                + "\(totals.rejected) orders rejected.",
            totals.missed > 0
                ? "\(totals.missed) visits found no free buyer before the end, and have no latency." : nil,
            estimates.map { "Queued orders took \($0[1]) times the estimate (eight in ten: \($0[0]) to \($0[2]))." },
            sale.map {
                "\($0.sold) of \($0.pieces) units were sold; no order was overtaken by more than \($0.overtaken)."
            },
            audit.map { "The live auditor checked \($0.orders) orders, and reports \($0.breaches.count) breaches." },
            isReconciled.map { $0 ? "Reconciliation passed." : "Reconciliation failed." },
        ]
        return (lines.compactMap(\.self) + faults.map { "FAULT: \($0)" }).joined(separator: "\n") + "\n"
    }
}
