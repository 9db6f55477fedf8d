import ApusJSON
import ApusTransactions
import Foundation

/// A run and the source that has it, as the links of the console name them.
struct RunLocation: Sendable {
    /// The length limit of any identifier. Workflow IDs have the highest limit.
    static let maxIDBytes: Int = 1_000

    let source: RunClient.Source
    let run: RunReference

    var title: String { "\(run.type.rawValue) \(run.id)" }

    func link(_ path: String = RunPage.path) -> String {
        path.with([
            "service": source.service, "partition": source.partition.map(String.init) ?? "", "type": run.type.rawValue,
            "id": run.id,
        ])
    }
}

extension RunLocation {
    init(_ run: RunSummary) {
        self.init(source: RunClient.Source(service: run.service, partition: run.partition), run: run.reference)
    }

    /// - Throws: `Problem` 400.
    init(_ visit: Visit) throws {
        guard let service = try visit.identifier("service"), let type: RunType = try visit.choice("type"),
            let id = try visit.identifier("id")
        else { throw Problem.badRequest("A run is named by service, type and id.") }
        let partition: Int? = try visit.optional("partition").map { _ in try visit.number("partition") }
        self.init(
            source: RunClient.Source(service: service, partition: partition), run: RunReference(type: type, id: id))
    }
}

extension Visit {
    /// Returns a field that a database can look up; nil if it is empty.
    func identifier(_ name: String) throws -> String? {
        guard self[name].utf8.count <= RunLocation.maxIDBytes, !self[name].utf8.contains(0) else {
            throw Problem.badRequest("\(name) must have at most \(RunLocation.maxIDBytes) bytes, and no U+0000.")
        }
        return optional(name)
    }

    /// Returns the case that a field names; nil if it is empty.
    func choice<Choice: RawRepresentable<String>>(_ name: String) throws -> Choice? {
        try optional(name).map { text in
            guard let choice = Choice(rawValue: text) else { throw Problem.badRequest("There is no such \(name).") }
            return choice
        }
    }
}

extension HTML {
    /// Returns a time in UTC on one line, with the milliseconds that order the events of a run.
    static func instant(_ unixMilliseconds: Int64) -> HTML {
        let exact: String = Date(unixMilliseconds: unixMilliseconds).ISO8601Format(
            .init(includingFractionalSeconds: true))
        return
            "<time class='number' datetime='\(exact)'>\(exact.replacing("T", with: " ").replacing("Z", with: " UTC"))</time>"
    }
}

extension RunStatus {
    /// Only a success is green.
    var tone: HTML.Tone {
        switch self {
        case .succeeded: .good
        case .running: .accent
        case .waiting, .pending, .skipped: .plain
        case .retrying, .compensating, .compensated, .cancelled: .warning
        case .overdue, .parked, .failed: .bad
        }
    }

    var badge: HTML { .badge(rawValue, tone) }
}
