/// Ranks the causes of symptoms, by the graph of calls, the spans and the changes.
///
/// Trouble travels from a service to its callers, so it begins in an ill service that has no complaint about another ill
/// one. Such an origin scores the weight of all symptoms that it explains. An instance that has most of the evidence
/// within its service comes before the service, and so does a change to the service shortly before the symptoms.
public struct Diagnosis: Sendable {
    public static let maximumCauses = 5
    /// How long before the symptoms a change is suspected, in milliseconds.
    public static let changeWindow: Int64 = 600_000
    /// The share of the evidence that singles an instance out.
    private static let majority = 0.75
    /// A change is half as suspect when it was made this long before.
    private static let changeHalfLife = 120_000.0
    /// The clocks of who changed and who noticed may differ.
    private static let clockSlack: Int64 = 1_000

    /// The likeliest first.
    public private(set) var causes: [Cause] = []
    /// More than half of the services are ill, from three or more origins: the cause is something that all stand on.
    public private(set) var isEverythingIll = false
    let symptoms: [Symptom]
    private let view: SystemView

    public init(_ symptoms: [Symptom], in view: SystemView) {
        (self.symptoms, self.view) = (symptoms, view)
        guard !symptoms.isEmpty else { return }
        let ill = Set(symptoms.map(blamed))
        var origins = ill.sorted().filter { service in
            symptoms.contains { $0.place.service == service && !$0.signal.travels }
                || !symptoms.contains { $0.place.service == service && blamed(for: $0) != service }
        }
        // Services that call each other in a ring.
        if origins.isEmpty { origins = ill.sorted() }
        let services = Set(view.instances.map(\.place.service) + view.calls.map(\.place.service)).union(ill)
        isEverythingIll = origins.count >= 3 && ill.count * 2 > services.count
        let all = origins.flatMap(explanations).sorted { ($1.score, $0.subject) < ($0.score, $1.subject) }
        var seen = Set<String>()
        causes = all.filter { seen.insert($0.description).inserted }.prefix(Self.maximumCauses).map { cause in
            var cause = cause
            cause.score /= all[0].score
            return cause
        }
    }

    /// A complaint about a peer falls back on its author if that is one instance of several, and nothing else is against
    /// the peer: the trouble is on the caller's side of the wire.
    func blamed(for symptom: Symptom) -> String {
        guard let peer = symptom.peer else { return symptom.place.service }
        let isConfirmed =
            !symptom.sharedWith.isEmpty
            || symptoms.contains { $0.place.service == peer || $0.peer == peer && $0.place != symptom.place }
        let hasOtherCallers = view.calls.contains { $0.peer == peer && $0.place != symptom.place }
        // A caller's own wire would slow its calls to all instances and all peers.
        let answerers = view.clues.filter { $0.place.service == peer }.map(\.place)
        let isNarrow =
            answerers.count >= 2 && Set(answerers).count == 1
            && !symptoms.contains { $0.place == symptom.place && ![nil, peer].contains($0.peer) }
        return isConfirmed || isNarrow || !hasOtherCallers ? peer : symptom.place.service
    }

    /// Whether the newest samples still show one of these signals of the cause.
    func isFresh(_ cause: Cause, in signals: [Signal]) -> Bool {
        symptoms.contains { symptom in
            let isSibling =
                cause.kind == .instance && symptom.place.service == cause.service
                && symptom.place.description != cause.subject
            return symptom.course == .fresh && signals.contains(symptom.signal) && !isSibling
                && blamed(for: symptom) == cause.service
        }
    }

    /// Without those of instances that only wait for the one that is the cause: they are fit to take its calls.
    func symptoms(apartFrom cause: Cause) -> [Symptom] {
        guard let holder = LockHolder(of: cause.service, in: view)?.place, holder.instance == cause.subject else {
            return symptoms
        }
        return symptoms.filter { $0.place.service != holder.service || $0.place == holder || !$0.signal.travels }
    }

    private func explanations(_ service: String) -> [Cause] {
        let direct = symptoms.filter { blamed(for: $0) == service }
        let callers = affectedCallers(of: service)
        let echoes = symptoms.filter { $0.signal.travels && callers.contains(blamed(for: $0)) }
        let score = direct.reduce(0) { $0 + $1.weight } + echoes.reduce(0) { $0 + $1.weight } / 2
        let clues = view.clues.filter { $0.place.service == service }
        var whole = Cause(
            kind: .service, subject: service, service: service,
            signals: Signal.allCases.filter { signal in direct.contains { $0.signal == signal } }, score: score,
            reasons: Self.words(direct), traceID: clues.first?.traceID)
        if !callers.isEmpty {
            whole.reasons.append("affected callers: \(callers.sorted().joined(separator: ", "))")
        }
        if let clue = clues.first { whole.reasons.append("one of \(clues.count) failed or slow spans: \(clue.text)") }
        let instance = self.suspect(in: whole, direct: direct, clues: clues)
        let isLocal = instance.map { $0.score > score } ?? false
        // The median, since a symptom may have begun with a blip that had nothing to do with it.
        let failures = direct.filter { $0.signal == .errors }
        let beginnings = (failures.isEmpty ? direct + echoes : failures).map(\.since).sorted()
        let onset = beginnings[beginnings.count / 2]
        let suspect: InstanceView? = view.instances(of: service).first { $0.place.description == instance?.subject }
        // A deploy does not explain a fault of an instance that it has not reached.
        let changes: [Cause] = view.changes.filter { $0.kind != .deploy || !isLocal || suspect?.isOutdated != true }
            .compactMap { cause($0, of: whole, onset: onset, isLocal: isLocal) }
        if isLocal { whole.score *= 0.7 }
        return [whole] + [instance].compactMap(\.self) + changes
    }

    /// Those that complain about it, those that complain about them, and so on.
    private func affectedCallers(of service: String) -> Set<String> {
        var (found, open) = (Set([service]), [service])
        while let next = open.popLast() {
            for symptom in symptoms where symptom.peer == next && found.insert(symptom.place.service).inserted {
                open.append(symptom.place.service)
            }
        }
        return found.subtracting([service])
    }

    /// The instance with the most evidence against it.
    private func suspect(in whole: Cause, direct: [Symptom], clues: [SpanClue]) -> Cause? {
        let own = direct.filter { $0.place.service == whole.service }
        // All spans together count as much as two symptoms, and a few count less. They say nothing about CPU or memory.
        let isAboutResources: Bool = direct.allSatisfy { $0.signal == .cpu || $0.signal == .memory }
        let clueWeight: Double = isAboutResources ? 0 : 3 / Double(max(clues.count, 3))
        let votes = Set(own.map(\.place) + clues.map(\.place)).filter { $0.instance != nil }.sorted().map { place in
            let unshared: [Symptom] = own.filter { $0.place == place && $0.sharedWith.isEmpty }
            let weights: Double = unshared.reduce(0) { $0 + $1.weight * ($1.signal.travels ? 1 : 4) }
            return (place: place, weight: weights + clueWeight * Double(clues.count { $0.place == place }))
        }
        let holder = LockHolder(of: whole.service, in: view)
        guard let most = votes.first(where: { $0.place == holder?.place }) ?? votes.max(by: { $0.weight < $1.weight })
        else { return nil }
        let holdsLock = most.place == holder?.place
        let (its, spans) = (own.filter { $0.place == most.place }, clues.filter { $0.place == most.place })
        // One that gets no calls, or sends no telemetry, looks healthy whatever is wrong.
        let hasSiblings = view.instances(of: whole.service).contains {
            $0.place != most.place && $0.isRouted != false && $0.isSilent != true
        }
        let isOutlier: Bool =
            its.contains { holdsLock || $0.sharedWith.isEmpty } || spans.count { holdsLock || $0.slowAt == nil } >= 3
            || view.persistentlySlowInstances(of: whole.service) == [most.place]
        let isSingledOut =
            (holdsLock || most.weight >= Self.majority * votes.reduce(0) { $0 + $1.weight })
            && isOutlier
            && (hasSiblings || its.contains { !$0.signal.travels })
        var cause = whole
        (cause.kind, cause.subject, cause.traceID) = (.instance, most.place.description, spans.first?.traceID)
        cause.score *= isSingledOut ? 1.2 : 0.6
        let complaints = direct.filter { $0.place.service != whole.service }
        cause.signals = whole.signals.filter { signal in (its + complaints).contains { $0.signal == signal } }
        cause.reasons = Self.words(its + complaints)
        if let span = spans.first {
            cause.reasons.append(
                "\(spans.count) of the \(clues.count) failed or slow spans of \(whole.service) belong to it, such as \(span.text)"
            )
        }
        if holdsLock, let holder {
            cause.reasons.insert(holder.reason, at: 0)
        } else if isSingledOut, hasSiblings {
            cause.reasons.append("the other instances of \(whole.service) look healthier")
        }
        return cause
    }

    private func cause(_ change: Change, of whole: Cause, onset: Int64, isLocal: Bool) -> Cause? {
        guard (onset - Self.changeWindow...onset + Self.clockSlack).contains(change.time) else { return nil }
        let lead = max(0, onset - change.time)
        let serviceWords: [Substring] = Self.words(in: whole.service)
        let isRelated: Bool =
            change.kind == .deploy
            ? change.subject == whole.service
            : !serviceWords.isEmpty && Self.words(in: change.subject).contains(serviceWords)
        // Any route may send calls where they fail. Settings and routes reach all instances alike.
        let reach = isRelated || change.kind == .route ? 1.5 : 0.65
        let fit = isLocal && (change.kind == .setting || change.kind == .route) ? 0.5 : 1
        var cause = whole
        (cause.kind, cause.subject) = (change.kind, change.subject)
        (cause.handle, cause.changedAt) = (change.handle, change.time)
        cause.obstacle = change.obstacle
        cause.score *= reach * fit / (1 + Double(lead) / Self.changeHalfLife)
        cause.reasons =
            ["\(change.author) changed it \(lead / 1_000) s before the symptoms"]
            + (isRelated ? ["it concerns \(whole.service), where the symptoms originate"] : []) + whole.reasons
        return cause
    }

    private static func words(_ symptoms: [Symptom]) -> [String] {
        let rest = symptoms.count - 3
        return symptoms.prefix(3).map(\.description) + (rest > 0 ? ["further symptoms: \(rest)"] : [])
    }

    private static func words(in name: String) -> [Substring] {
        name.lowercased().split { !$0.isLetter && !$0.isNumber }
    }
}
