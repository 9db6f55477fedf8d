/// Ranks the possible root causes of symptoms, using the call graph, the spans and the recent changes.
///
/// Failures propagate from a service to its callers, so an origin is an unhealthy service with no unhealthy dependency.
/// Its score is the weight of all symptoms that it explains. An instance with most of its service's evidence ranks
/// above the service, and so does a change to the service shortly before the symptoms.
package struct Diagnosis: Sendable {
    package static let maximumCauses = 5
    /// How long before the symptoms a change is suspected, in milliseconds.
    package static let changeWindow: Int64 = 600_000
    /// The share of the evidence that singles an instance out.
    private static let majority = 0.75
    /// The age in milliseconds, at the onset of the symptoms, at which the score of a change is halved.
    private static let changeHalfLife = 120_000.0
    /// The allowance for clock skew between the author of a change and the healer.
    private static let clockSlack: Int64 = 1_000

    /// The causes, likeliest first.
    package private(set) var causes: [Cause] = []
    /// Whether most services are unhealthy, with three or more origins. That suggests a fault in shared infrastructure.
    package private(set) var isEverythingIll = false
    let symptoms: [Symptom]
    private let view: SystemView

    package init(_ symptoms: [Symptom], in view: SystemView) {
        (self.symptoms, self.view) = (symptoms, view)
        guard !symptoms.isEmpty else { return }
        let unhealthy = Set(symptoms.map(blamed))
        var origins = unhealthy.sorted().filter { service in
            symptoms.contains { $0.place.service == service && !$0.signal.travels }
                || !symptoms.contains { $0.place.service == service && blamed(for: $0) != service }
        }
        // The services call each other in a cycle.
        if origins.isEmpty { origins = unhealthy.sorted() }
        let services = Set(view.instances.map(\.place.service) + view.calls.map(\.place.service)).union(unhealthy)
        isEverythingIll = origins.count >= 3 && unhealthy.count * 2 > services.count
        let all = origins.flatMap(explanations).sorted { ($1.score, $0.subject) < ($0.score, $1.subject) }
        var seen = Set<String>()
        causes = all.filter { seen.insert($0.description).inserted }.prefix(Self.maximumCauses).map { cause in
            var cause = cause
            cause.score /= all[0].score
            return cause
        }
    }

    /// Returns the service that a symptom counts against. Bad calls count against the callee, unless only one of its
    /// several callers sees them and nothing else implicates it. The fault is then on the caller's side.
    func blamed(for symptom: Symptom) -> String {
        guard let peer = symptom.peer else { return symptom.place.service }
        let isConfirmed =
            !symptom.sharedWith.isEmpty
            || symptoms.contains { $0.place.service == peer || $0.peer == peer && $0.place != symptom.place }
        let hasOtherCallers = view.calls.contains { $0.peer == peer && $0.place != symptom.place }
        // A fault in the caller's network would affect its calls to all instances and all peers.
        let callees = view.clues.filter { $0.place.service == peer }.map(\.place)
        let isNarrow =
            callees.count >= 2 && Set(callees).count == 1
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

    /// Returns the symptoms without those of instances that only wait for the cause's lock, and so can take its calls.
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
        // Uses the median, because a symptom may have begun with an unrelated blip.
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

    /// Returns the services that have symptoms in their calls to `service`, directly or transitively.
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
        // An instance that gets no calls or sends no telemetry always looks healthy, so it is no basis for comparison.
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
        let fromCallers = direct.filter { $0.place.service != whole.service }
        cause.signals = whole.signals.filter { signal in (its + fromCallers).contains { $0.signal == signal } }
        cause.reasons = Self.words(its + fromCallers)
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
