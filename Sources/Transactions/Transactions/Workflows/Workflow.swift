/// A function that survives crashes. After a crash it runs again from its beginning, and each step that had finished
/// returns its earlier result from the history in the database.
///
/// So the body has to be deterministic: what it does next may depend only on its input and on what `WorkflowSteps`
/// returns. Calls to other services, the clock and random numbers belong inside a step.
public struct Workflow<Input: Codable & Sendable, Output: Sendable>: Sendable {
    let definition: WorkflowDefinition
    let coding: WorkflowCoding<Output>

    /// The workflow's name. It is stored with each run, so do not change it while stored runs use it.
    public var name: String { definition.name }
    /// The text by which the reports of simulation tests refer to this workflow, such as "the workflow 'refund'".
    package var partName: String { definition.partName }

    /// Creates a workflow that runs `body`. If `body` throws an error, the run ends as `failed`, and can be resumed.
    public init(_ name: String, _ body: @escaping @Sendable @concurrent (Input, WorkflowSteps) async throws -> Output)
    where Output: Codable {
        self.init(name, coding: WorkflowCoding(), body)
    }

    /// Creates a workflow that returns no result.
    public init(_ name: String, _ body: @escaping @Sendable @concurrent (Input, WorkflowSteps) async throws -> Void)
    where Output == Void {
        self.init(name, coding: .nothing, body)
    }

    private init(
        _ name: String, coding: WorkflowCoding<Output>,
        _ body: @escaping @Sendable @concurrent (Input, WorkflowSteps) async throws -> Output
    ) {
        self.coding = coding
        definition = WorkflowDefinition(name: name, inputType: Input.self, outputType: Output.self) { input, steps in
            let output = try await body(steps.decoded(input, by: WorkflowCoding<Input>(), of: "the input"), steps)
            return try coding.encode(output)
        }
    }
}

/// The name and the payload type of a message to a running workflow.
public struct WorkflowSignal<Payload: Codable & Sendable>: Sendable {
    public let name: String

    public init(_ name: String) {
        self.name = name
    }
}

/// A handle to a workflow run that another run has started.
public struct WorkflowChild<Output: Sendable>: Sendable {
    /// The child's run ID, `<parent>/<createdAt>/<generation>/<workflow>/<n>`. The first three parts are fields of the
    /// parent's `WorkflowStatus`. `<workflow>` is the child's workflow name. `<n>` counts the children that the parent
    /// has started with that name. An ID of more than 1,000 bytes is truncated, and gets a hash appended.
    public let id: String
    let coding: WorkflowCoding<Output>
    /// The name under which the parent's history records this child's start and result.
    let label: String
}

/// The information that each attempt of a workflow step receives.
public struct WorkflowStepContext: Hashable, Sendable {
    public let workflowID: String
    /// A key that is the same for each attempt of a step, so that a service can recognize a repeated call.
    ///
    /// It is `<workflowID>/<createdAt>/<generation>/<step>/<n>`. The first three parts come from the run's
    /// `WorkflowStatus`. `n` distinguishes steps with the same name. If the workflow runs in an `App`, a key with over
    /// 255 bytes, or with any character other than visible ASCII, is replaced by its digest.
    public let idempotencyKey: String
    /// The number of this attempt, from 1. It also counts attempts that a crash interrupted.
    public let attempt: Int
    /// A number that increases each time a worker claims the run, so that a service can reject outdated calls.
    public let fencingToken: Int64
}

struct WorkflowCoding<Value: Sendable>: Sendable {
    let encode: @Sendable (Value) throws -> String
    let decode: @Sendable (String) throws -> Value
}

extension WorkflowCoding where Value: Codable {
    init() {
        self.init(
            encode: { String(decoding: try SagaState.encode($0), as: UTF8.self) },
            decode: { try SagaState.decode(Array($0.utf8)) })
    }
}

extension WorkflowCoding<Void> {
    static var nothing: Self { Self(encode: { _ in "null" }, decode: { _ in }) }
}
