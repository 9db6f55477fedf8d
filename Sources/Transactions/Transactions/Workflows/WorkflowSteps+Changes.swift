extension WorkflowSteps {
    /// The value of a `change` event that only code which asks for it may continue. An event without a value binds nobody.
    static let bindingChange: String = "true"

    /// Returns whether this run takes a newly added code path: `if step.changed("fraud-check") { … } else { … }`.
    ///
    /// A replay must repeat the run's earlier steps. So a run that passed this point under the old code gets false, and
    /// all other runs get true. A run always gets the same result for the same name. Once it has got true, workers
    /// whose code lacks the guard leave it to others.
    ///
    /// When all runs that got false have ended, replace the guard with `retireChange`.
    public func changed(_ name: String) -> Bool { change(name, value: Self.bindingChange) }

    /// Takes the place of a `changed` guard whose old branch was removed.
    ///
    /// Remove this call too when no worker has the guard any more, and the runs that passed the guard have ended.
    public func retireChange(_ name: String) {
        // The event makes a worker that still has the guard take the new branch.
        _ = change(name, value: nil)
    }

    private func change(_ name: String, value: String?) -> Bool {
        let name: String = SagaState.message(name)
        unaskedChanges.removeAll { $0 == name }
        if let known = changes[name] { return known }
        let isNew: Bool = recorded.isEmpty && progress.pending == nil && !isEnded && interruption == nil
        changes[name] = isNew
        if isNew { append(Event(kind: .change, name: name, value: value)) }
        return isNew
    }
}
