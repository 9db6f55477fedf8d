import ApusPrimitives

/// Describes the parts of a workflow's definition that must stay compatible with the runs already stored.
package struct WorkflowOutline {
    package let name: String
    package let input: (any Decodable.Type)?
    package let output: (any Decodable.Type)?
}

extension WorkflowWorker {
    package var outlines: [WorkflowOutline] {
        let (workflows, jobs) = state.withLock { (Array($0.definitions.values), Array($0.jobs.values)) }
        let outlines: [WorkflowOutline] =
            workflows.map {
                WorkflowOutline(
                    name: $0.name, input: $0.inputType as? any Decodable.Type,
                    output: $0.outputType as? any Decodable.Type)
            } + jobs.map { WorkflowOutline(name: $0.name, input: $0.inputType, output: nil) }
        return outlines.sorted { $0.name < $1.name }
    }
}
