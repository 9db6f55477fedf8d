/// A snapshot of the system for one evaluation. Times are Unix milliseconds.
package struct SystemView: Sendable {
    /// The calls that have ended since the previous evaluation.
    package struct Calls: Sendable {
        package var place: Place
        /// The service that `place` called; nil for calls that it served.
        package var peer: String?
        package var count: Double
        package var errors: Double
        /// The total duration of the calls.
        package var seconds: Double
        /// The number of calls that took longer than `slowSeconds`.
        package var slow: Double = 0

        /// The duration above which a call counts as slow.
        package static let slowSeconds: Double = 0.25

        package init(at place: Place, peer: String? = nil, count: Double, errors: Double, seconds: Double) {
            (self.place, self.peer) = (place, peer)
            (self.count, self.errors, self.seconds) = (count, errors, seconds)
        }
    }

    /// A new sample: seconds for `connections` and `clock`, cores for `cpu`, bytes for `memory`.
    package struct Gauge: Sendable {
        package var signal: Signal
        package var place: Place
        package var value: Double

        package init(_ signal: Signal, at place: Place, _ value: Double) {
            (self.signal, self.place, self.value) = (signal, place, value)
        }
    }

    /// A transaction whose commit was slow, on a database that has one write lock for all instances of its service.
    package struct Transaction: Sendable {
        package var place: Place
        /// The end of the commit, in Unix nanoseconds.
        package var end: Int64

        package init(at place: Place, end: Int64) { (self.place, self.end) = (place, end) }
    }

    package var time: Int64
    package var calls: [Calls] = []
    package var gauges: [Gauge] = []
    package var instances: [InstanceView] = []
    /// The sizes of the services that a deployment runs.
    package var sizes: [String: ServiceSize] = [:]
    /// Recent failed and slow spans. Like `transactions` and `changes`, they are needed only while there are symptoms.
    package var clues: [SpanClue] = []
    package var transactions: [Transaction] = []
    package var changes: [Change] = []
    /// The time up to which `changes` is complete. Reading the changes may take longer than one evaluation.
    package var changesAsOf: Int64
    /// The reason why this view is unreliable, such as "the registry is unavailable"; nil if it is reliable.
    package var blindness: String?

    package init(time: Int64) { (self.time, changesAsOf) = (time, time) }

    func instances(of service: String) -> [InstanceView] { instances.filter { $0.place.service == service } }

    /// Returns the instances of a service that have had slow spans in many seconds, if its other instances have had few.
    ///
    /// Seconds are counted instead of spans, because one stall delays all calls that are in flight.
    func persistentlySlowInstances(of service: String) -> [Place] {
        let (minSeconds, minRatio): (Int, Int) = (5, 4)
        let byPlace = Dictionary(grouping: clues.filter { $0.place.service == service }, by: \.place)
        let seconds: [Place: Int] = byPlace.mapValues { Set($0.compactMap { $0.slowAt.map { $0 / 1_000 } }).count }
        let slow: [Place: Int] = seconds.filter { $0.key.instance != nil && $0.value >= minSeconds }
        let others: Int = seconds.filter { $0.key.instance != nil && slow[$0.key] == nil }.values.max() ?? 0
        return slow.filter { $0.value >= minRatio * others }.keys.sorted()
    }
}

/// The state of an instance according to its deployment and the registry.
package struct InstanceView: Sendable {
    package enum State: Sendable {
        case starting, ready, unready
    }

    package var place: Place
    package var state = State.ready
    /// Whether the registry sends it calls; nil if it is not registered, or serves a partition and cannot be drained.
    package var isRouted: Bool?
    package var zone: String?
    /// How often it has exited unexpectedly.
    package var crashes = 0
    /// Whether its telemetry is overdue; nil if it has never sent any.
    package var isSilent: Bool?
    /// Whether it runs another revision than its service has now, as during a rollout.
    package var isOutdated: Bool = false

    package init(_ place: Place) { self.place = place }
}

/// The desired and the maximum number of instances of a service.
package struct ServiceSize: Sendable {
    package var replicas: Int
    package var maximum: Int

    package init(replicas: Int, maximum: Int) { (self.replicas, self.maximum) = (replicas, maximum) }
}

/// A span that failed or was slow.
package struct SpanClue: Sendable {
    /// The service or instance that served the call.
    package var place: Place
    /// Its name, and its error or duration.
    package var text: String
    package var traceID: String
    /// When a slow span ended, in Unix milliseconds; nil for a span that failed.
    package var slowAt: Int64?

    package init(at place: Place, text: String, traceID: String) {
        (self.place, self.text, self.traceID) = (place, text, traceID)
    }
}

/// A change to the system that is still in effect.
package struct Change: Sendable {
    package var kind: Cause.Kind
    /// The changed object, such as `resilience/payment-host`. A service counts as affected if its name appears in it.
    package var subject: String
    package var author: String
    package var time: Int64
    /// An opaque reference for rolling the change back; nil if that is not possible.
    package var handle: String?
    /// The reason why it cannot be rolled back, if there is a particular one.
    package var obstacle: String?

    package init(_ kind: Cause.Kind, of subject: String, by author: String, at time: Int64, handle: String? = nil) {
        (self.kind, self.subject, self.author, self.time, self.handle) = (kind, subject, author, time, handle)
    }
}
