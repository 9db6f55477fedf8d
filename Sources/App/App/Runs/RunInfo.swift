public import Foundation

/// Names one run of a component: a job, a run of a workflow, or a saga.
public struct RunIdentifier: Hashable, Sendable, Codable {
    /// The name of the job, workflow or saga.
    public let kind: String
    /// The `key` of a job, or the `id` of a workflow's run or a saga. Runs that were given none have a generated one.
    public let key: String
    /// The partition key with which the run was started. In a request, nil stands for the key of the current work.
    public let partitionKey: String?

    /// Creates the ID of a run.
    public init(kind: String, key: String, partitionKey: String? = nil) {
        self.kind = kind
        self.key = key
        self.partitionKey = partitionKey
    }

    /// The key of a child workflow, or of a saga from before its component, is the whole stored ID.
    init(_ run: RunSummary) {
        let stored: String = run.reference.id
        let partitionKey: String? = KeyedSagaID.key(of: stored)
        let prefix: String = partitionKey.map { KeyedSagaID.make("\(run.kind)/", key: $0) } ?? "\(run.kind)/"
        let key: String =
            stored.utf8.starts(with: prefix.utf8)
            ? String(decoding: stored.utf8.dropFirst(prefix.utf8.count), as: UTF8.self) : stored
        self.init(kind: run.kind, key: key, partitionKey: partitionKey)
    }
}

/// One run in a list. Its `error` may name internal systems, so show it only to administrators.
public struct RunInfo: Hashable, Sendable, Codable {
    /// The ID with which `ComponentRuns` inspects and changes the run.
    public let id: RunIdentifier
    /// Whether it is a job, a workflow or a saga.
    public let type: RunType
    /// The tenant of a job or workflow that declares one.
    public let tenant: String?
    /// The status when it was read.
    public let status: RunStatus
    /// The step that the run is executing or waiting for.
    public let step: String?
    /// The error that currently blocks the run, or else the error that ended it.
    public let error: String?
    /// The time at which the run was created.
    public let startedAt: Date
    /// Nil until the run has ended.
    public let endedAt: Date?
    /// The time of the next attempt, or the end of a timer or a wait. It is in the past for a run that queues.
    public let nextAt: Date?

    init(_ run: RunSummary) {
        id = RunIdentifier(run)
        type = run.reference.type
        tenant = run.tenant
        status = run.status
        step = run.step
        error = run.error
        startedAt = Date(milliseconds: run.startedAt)
        endedAt = run.endedAt.map { Date(milliseconds: $0) }
        nextAt = run.nextAt.map { Date(milliseconds: $0) }
    }
}

/// One page of runs.
public struct RunList: Sendable, Codable {
    /// The runs, newest first.
    public let runs: [RunInfo]
    /// The cursor of the next page, or nil on the last one. A page before the last may have few runs, or none.
    public let next: String?
    /// The kinds of the component that are paused, sorted.
    public let pausedKinds: [String]
}

/// One run with its values and steps.
public struct RunDetails: Sendable, Codable {
    /// A step or a wait of a run.
    public struct Step: Sendable, Codable {
        /// The name of the step, timer or signal.
        public let name: String
        /// The status of this step.
        public let status: RunStatus
        /// The number of attempts that have begun.
        public let attempts: Int
        /// The error of the last failed attempt.
        public let error: String?
        /// The result of a workflow's step, or the payload of the signal that it has taken.
        public let value: RunValue?
    }

    /// A signal that a saga has received, or that a workflow has not taken yet.
    public struct Signal: Sendable, Codable {
        /// The name of the signal.
        public let name: String
        /// The payload that was sent.
        public let payload: RunValue?
    }

    /// The run as a list shows it.
    public let info: RunInfo
    /// The payload of a job, the input of a workflow, or the current state of a saga.
    public let input: RunValue?
    /// The result of a workflow that has succeeded.
    public let output: RunValue?
    /// The steps in order; of a workflow, the latest 200.
    public let steps: [Step]
    /// Up to 100 signals.
    public let signals: [Signal]

    init(_ run: RunDetail) {
        info = RunInfo(run.summary)
        input = run.input
        output = run.output
        steps = run.steps.map {
            Step(name: $0.name, status: $0.status, attempts: $0.attempts, error: $0.error, value: $0.value)
        }
        signals = run.signals.map { Signal(name: $0.name, payload: $0.payload) }
    }
}
