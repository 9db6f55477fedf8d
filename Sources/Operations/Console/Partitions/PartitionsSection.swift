import ApusCoordination
import ApusPlacement
import ApusTelemetryStore

/// The partitions of all applications, with their owners, load and instances.
struct PartitionsSection: ConsoleSection {
    let tab: ConsoleTab = ConsoleTab(title: "Partitions", path: "/partitions")
    let store: any CoordinationStore
    let directory: ServiceDirectory
    let telemetry: TelemetryStore?

    func addRoutes(to routes: PageRoutes) {
        routes.get(tab.path) { visit in
            let period: Period? = try telemetry.map { try Period(visit, in: $0) }
            return ConsolePage(
                title: tab.title, subtitle: "The owner and the load of each partition.",
                tools: period?.choices(at: tab.path) ?? "", refresh: period?.refresh ?? .seconds(5),
                content: try await content(period))
        }
    }

    private func content(_ period: Period?) async throws -> HTML {
        guard directory.freshness != .neverSynced else {
            return .notice("The registry has not been read yet.", .warning)
        }
        // Owners keep serving while the store is unavailable, so their instances are still of interest.
        var owners: HTML = .notice("The store is unavailable. These are the last known instances.", .warning)
        if directory.freshness == .live { owners = .card("Owners", try await ownerTable(period)) }
        let services: [PartitionedService] = directory.allServices.compactMap { PartitionedService($0, in: directory) }
        let warnings: [HTML] = services.compactMap(warning)
        let instances: HTML = .table(
            ["Service", "Partition", "Instance", "Epoch", "Announced slots", "State"],
            services.flatMap { $0.members.sorted { $0.label.number < $1.label.number } },
            whenEmpty: "No instance of a partition is registered.", cells: cells)
        return "\(warnings)\(owners)\(HTML.card("Instances", instances))"
    }

    private func ownerTable(_ period: Period?) async throws -> HTML {
        let leases: [PartitionLease] = try await PartitionLease.all(in: store)
        var load: PartitionLoad?
        if let telemetry, let period {
            load = try await SerialWork.pages.perform {
                try PartitionLoad(period, in: telemetry, matchesJob: Set(leases.map(\.application)).count > 1)
            }
        }
        let columns: [String] = ["Application", "Partition", "Process"] + (load == nil ? [] : PartitionLoad.columns)
        return .table(columns, leases, whenEmpty: "No process owns a partition.") { lease in
            let partition: HTML = lease.number.map { "\($0)" } ?? .badge("standby")
            let cells: [HTML] = ["<b>\(lease.application)</b>", partition, "<code>\(lease.process)</code>"]
            return cells + (load?.cells(of: lease) ?? [])
        }
    }

    private func warning(_ service: PartitionedService) -> HTML? {
        let ranges: [Range<Int>] = Array(service.unservedSlots.ranges)
        guard !ranges.isEmpty else { return nil }
        let names: [String] = ranges.map {
            $0.count == 1 ? "\($0.lowerBound)" : "\($0.lowerBound)–\($0.upperBound - 1)"
        }
        return .notice(
            "\(service.name) has no serving instance for \(ranges.joined().count) of \(PartitionRoute.slotCount) slots: "
                + names.joined(separator: ", ").shortened(to: 120), .bad)
    }

    private func cells(_ member: PartitionedService.Member) -> [HTML] {
        let state: HTML =
            if member.isServing {
                .badge("serving", .good)
            } else if member.isSuperseded {
                .badge("former owner")
            } else {
                .badge(member.instance.isDraining ? "draining" : "unavailable", .bad)
            }
        return [
            "<b>\(member.instance.service)</b>", "\(member.label.number)", "<code>\(member.instance.id)</code>",
            .number(String(member.label.epoch)), .number(String(member.label.slots.count)), state,
        ]
    }
}
