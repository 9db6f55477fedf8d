/// One of the alternatives of `WorkflowSteps.wait(forFirstOf:)`, with the value that the wait returns if it comes first.
public struct WorkflowChoice<Value> {
    let wait: WorkflowWait
    let value: (WorkflowHistory.Event, WorkflowSteps) throws -> Value

    /// Returns the alternative that `signal` is sent to the run.
    public static func signal<Payload>(
        _ signal: WorkflowSignal<Payload>, _ value: @escaping (Payload) throws -> Value
    ) -> WorkflowChoice {
        WorkflowChoice(wait: .signal(signal.name)) { event, steps in
            try value(steps.outcome(of: event, by: WorkflowCoding<Payload>()))
        }
    }

    /// Returns the alternative that `child` ends. `value` gets its output, or the error `failed` or `cancelled`.
    public static func result<Output>(
        of child: WorkflowChild<Output>, _ value: @escaping (Result<Output, WorkflowError>) throws -> Value
    ) -> WorkflowChoice {
        WorkflowChoice(wait: .child(id: child.id, label: child.label)) { event, steps in
            let result: Result<Output, WorkflowError>
            do {
                result = .success(try steps.outcome(of: event, by: child.coding))
            } catch let error as WorkflowError {
                result = .failure(error)
            }
            return try value(result)
        }
    }
}
