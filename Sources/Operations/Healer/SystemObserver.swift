import ApusConsole
import ApusCoordination
import ApusDeployment
import ApusHealing
import ApusJSON
import ApusObservability
import ApusTelemetryStore
import Foundation

/// Builds a `SystemView` from the telemetry, the deployment, the registry and the change timeline.
struct SystemObserver {
    static let requestTimeout = Duration.seconds(2)
    private static let clueWindowNanoseconds: Int64 = 8_000_000_000
    /// Transactions get a longer window than other spans, because a slow disk allows only about one commit a second.
    private static let transactionWindowNanoseconds: Int64 = 15_000_000_000
    private static let cluesOfAKind = 500
    static let slowSpan = Duration.milliseconds(200)
    /// A longer gap between two evaluations means that the healer itself was stalled.
    private static let longestGap: Int64 = 15_000

    private let telemetry: TelemetryStore
    private let deployment: (any Deployment)?
    private let directory: ServiceDirectory?
    private let timeline: ChangeFollower
    private let store: (any CoordinationStore)?
    private var reader = MetricReader()
    var judge = SymptomJudge()
    private var deploys: DeployTracker = DeployTracker()
    private var lastObservation: Int64?

    var isTelemetryLate: Bool { reader.isLate }

    init(
        telemetry: TelemetryStore, deployment: (any Deployment)?, directory: ServiceDirectory?,
        timeline: ChangeFollower,
        store: (any CoordinationStore)? = nil
    ) {
        self.store = store
        (self.telemetry, self.deployment, self.directory, self.timeline) = (telemetry, deployment, directory, timeline)
    }

    mutating func observe() async -> (view: SystemView, symptoms: [Symptom]) {
        var (services, blindness) = ([DeployedService](), String?.none)
        let migrations: [BreakingMigrations]? = await breakingMigrations()
        do {
            services = try await withTimeLimit(Self.requestTimeout) { [deployment] in
                try await deployment?.services() ?? []
            }
            deploys.update(services, migrations: migrations, at: telemetry.nowUnixNanoseconds / 1_000_000)
        } catch {
            blindness = "the deployment is unavailable"
        }
        var view = SystemView(time: telemetry.nowUnixNanoseconds / 1_000_000)
        if let directory, directory.freshness != .live { blindness = "the registry is unavailable" }
        if let last = lastObservation, !(0...Self.longestGap).contains(view.time - last) {
            blindness = "the healer was stalled"
        }
        (lastObservation, view.blindness) = (view.time, blindness)
        add(services, to: &view)
        reader.read(telemetry, into: &view)
        if reader.isLate { view.blindness = blindness ?? "telemetry is late" }
        let symptoms = judge.judge(view)
        guard !symptoms.isEmpty, view.blindness == nil else { return (view, symptoms) }
        let now: Int64 = telemetry.nowUnixNanoseconds
        view.clues = await clues(in: now - Self.clueWindowNanoseconds ... .max, of: view)
        view.transactions = await transactions(in: now - Self.transactionWindowNanoseconds ... .max)
        (view.changesAsOf, view.changes) = await timeline.changes(at: view.time)
        view.changes += deploys.changes
        return (view, symptoms)
    }

    private func breakingMigrations() async -> [BreakingMigrations]? {
        guard let store, deployment != nil, directory?.freshness == .live else { return nil }
        return try? await withTimeLimit(Self.requestTimeout) { try await BreakingMigrations.all(in: store) }
    }

    private func add(_ services: [DeployedService], to view: inout SystemView) {
        for service in services {
            view.sizes[service.name] = ServiceSize(replicas: service.replicas, maximum: service.replicaRange.upperBound)
            for deployed in service.instances {
                var instance = InstanceView(Place(service.name, deployed.name))
                // An instance that is stopping or waiting counts as starting, like its replacement.
                instance.state = deployed.state == .ready ? .ready : deployed.state == .unready ? .unready : .starting
                instance.crashes = deployed.restarts
                instance.isOutdated = deployed.revision != service.revision
                view.instances.append(instance)
            }
        }
        for registered in directory?.allServices.flatMap({ directory?.allInstances(of: $0) ?? [] }) ?? [] {
            let place = Place(registered.service, registered.id)
            guard place.deployed(in: view) == place else { continue }
            if view.sizes[place.service] == nil { view.instances.append(InstanceView(place)) }
            // No other instance can take the calls of a partition, so draining this one would cause an outage.
            guard registered.partition == nil else { continue }
            guard let index = view.instances.lastIndex(where: { $0.place == place }) else { continue }
            (view.instances[index].isRouted, view.instances[index].zone) = (registered.isAvailable, registered.zone)
        }
    }

    private func transactions(in time: ClosedRange<Int64>) async -> [SystemView.Transaction] {
        let query = SpanQuery(name: "sqlite commit", slowerThan: Self.slowSpan, time: time, limit: Self.cluesOfAKind)
        return ((try? await telemetry.spans(query)) ?? []).filter { $0.error == nil }.map {
            .init(
                at: Place($0.origin.service, $0.origin.instance), end: $0.startUnixNanoseconds &+ $0.durationNanoseconds
            )
        }
    }

    /// Attributes a call's span to the instance that was called, and a database span to the instance that made it.
    private func clues(in time: ClosedRange<Int64>, of view: SystemView) async -> [SpanClue] {
        let failed = try? await telemetry.spans(SpanQuery(onlyFailed: true, time: time, limit: Self.cluesOfAKind))
        let slow = try? await telemetry.spans(
            SpanQuery(slowerThan: Self.slowSpan, time: time, limit: Self.cluesOfAKind))
        return ((failed ?? []) + (slow ?? []).filter { $0.error == nil }).compactMap { span in
            var place = Place(span.origin.service, span.origin.instance)
            if let peer = span.attributes[key: "peer.service"] {
                place = Place("\(peer)", span.attributes[key: "peer.instance"]?.description).deployed(in: view)
            } else if span.attributes[key: "db.system.name"] == nil {
                return nil
            }
            let outcome =
                span.error.map { "failed: \($0.prefix(200))" } ?? "took \(span.durationNanoseconds / 1_000_000) ms"
            var clue = SpanClue(at: place, text: "\(span.name.prefix(100)) \(outcome)", traceID: "\(span.traceID)")
            if span.error == nil { clue.slowAt = (span.startUnixNanoseconds &+ span.durationNanoseconds) / 1_000_000 }
            return clue
        }
    }
}

extension Change {
    init?(_ entry: AuditEntry) {
        guard let origin = entry.origin, let handle = try? JSONCoding.encode(origin) else { return nil }
        let (kind, subject): (Cause.Kind, String) =
            switch origin {
            case .setting: (.setting, entry.subject)
            case .file(let path, _): (path.scope.application.contains("gateway") ? .route : .setting, "\(path)")
            case .gray(let path, _): (.canary, "\(path)")
            }
        self.init(
            kind, of: subject, by: entry.author, at: Int64(entry.time.timeIntervalSince1970 * 1_000),
            handle: String(decoding: handle, as: UTF8.self))
    }
}
