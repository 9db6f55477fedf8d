extension TestApp {
    /// Replaces all fakes of methods, or with an empty list restores the real handlers. Other fakes stay until they are replaced.
    public func fake(_ fakes: [Fake]) {
        harness.script.replaceFakes(with: fakes)
    }

    /// Kills a component, rebuilds it on its database, and waits until it has resumed its work.
    public func crash(_ component: any Component.Type) async throws {
        try await harness.restart(component.name)
        try await advance(by: .zero)
    }

    /// Kills and rebuilds a component when `method` next succeeds, before the response arrives.
    ///
    /// The response is lost if the component is the caller or the callee. `App.test` throws if the crash never happens.
    public func crash<Input, Output>(_ component: any Component.Type, after method: RPCMethod<Input, Output>) {
        harness.script.planCrash(of: component.name, after: method)
    }

    /// Plans a crash for the moment at which the action of a step next succeeds.
    public func crash<Input>(_ component: any Component.Type, after step: StepMethod<Input>) {
        harness.script.planCrash(of: component.name, after: step.method) { $0.branch.operation.isFirst }
    }

    /// Kills a component. Until `start`, calls to it get 503, and its sagas, jobs and events wait.
    public func stop(_ component: any Component.Type) throws {
        try harness.process(of: component.name).kill()
    }

    /// Rebuilds a stopped component, and waits until it has resumed its work. A running one is left alone.
    public func start(_ component: any Component.Type) async throws {
        if try !harness.process(of: component.name).isAlive { try await crash(component) }
    }
}
