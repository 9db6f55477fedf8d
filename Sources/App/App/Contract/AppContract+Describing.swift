extension AppContract {
    /// Returns the contract of an application. Its components are built on a temporary database, and nothing runs.
    ///
    /// - Throws: the error of a `build`; `AppError` for invalid declarations.
    package static func of(_ app: any App.Type, secrets: SecretSource = .placeholders) async throws -> AppContract {
        try await app.withBuiltComponents(secrets: secrets) { contexts in
            let catalog = TypeCatalog()
            let components: [ComponentEntry] = zip(app.components, contexts)
                .sorted { $0.0.name < $1.0.name }
                .map { ComponentEntry($0.0, builtIn: $0.1, catalog: catalog) }
            let errorBody: String? = app.errorFormat.bodyType.map { catalog.expression(for: $0) }
            let places: [String] = app.tokenPlaces.map(\.description).sorted()
            return AppContract(
                application: app.name, components: components, types: catalog.definitions(),
                hasMillisecondDates: app.hasMillisecondDates ? true : nil,
                tokenPlaces: places.isEmpty ? nil : places, errorBody: errorBody)
        }
    }
}

extension AppContract.ComponentEntry {
    fileprivate init(_ component: any Component.Type, builtIn context: ComponentContext, catalog: TypeCatalog) {
        let parts: ComponentContext.Parts = context.parts
        name = component.name
        methods = parts.methods.flatMap(\.outlines)
            // A partitioned component has a second, internal method for each one that it declares.
            .filter { component.partitionKey == nil || !$0.signature.name.hasSuffix("AfterForwarding") }
            .sorted { $0.signature.name < $1.signature.name }
            .map { AppContract.Method($0, audience: parts.audiences[$0.signature.name], catalog: catalog) }
        routes = context.plainRoutes.map { "\($0.method) \($0.path)" }
        let audiences: [String: String] = parts.audiences.filter { [routes] in routes.contains($0.key) }.mapValues(
            \.text)
        routeAudiences = audiences.isEmpty ? nil : audiences
        events = component.subscriptions.sorted { $0.name < $1.name }.map { event in
            let payload: any Decodable.Type = (event as? any TypedEvent)?.payloadType ?? JSONValue.self
            return AppContract.Subscription(
                name: event.name, type: catalog.expression(for: payload),
                formerNames: event.formerNames.isEmpty ? nil : event.formerNames)
        }

        let engines: [any RunEngine] = context.runEngines
        sagas = engines.compactMap { $0 as? SagaCoordinator }.flatMap(\.outlines)
            .sorted { $0.name < $1.name }
            .map { AppContract.SagaEntry($0, catalog: catalog) }
        workflows = engines.compactMap { $0 as? WorkflowWorker }.flatMap(\.outlines)
            .filter { !$0.name.hasPrefix(BackgroundTables.schedulePrefix) }
            .sorted { $0.name < $1.name }
            .map { workflow in
                AppContract.WorkflowEntry(
                    name: workflow.name, input: catalog.expression(for: workflow.input ?? NoContent.self),
                    output: catalog.expression(for: workflow.output ?? NoContent.self))
            }

        jobs = parts.jobs.filter { !$0.hasPrefix("apus.") }.sorted()
        settings = parts.settings.sorted { $0.key < $1.key }.map {
            AppContract.SettingEntry(name: $0.key, type: $0.schema)
        }
        limits = parts.limits.isEmpty ? nil : parts.limits.map(\.rule).sorted { $0.name < $1.name }
        let declared: [AppContract.WorkflowEntry] = parts.streams.sorted { $0.path < $1.path }.map {
            AppContract.WorkflowEntry(
                name: "GET \($0.path)", input: catalog.expression(for: $0.input),
                output: catalog.expression(for: $0.output))
        }
        streams = declared.isEmpty ? nil : declared
        partitionKey = component.partitionKey.map { AppContract.Key($0) }
        migrations = component.migrations.map {
            AppContract.Migration(
                name: $0.name, group: $0.group, checksum: AppContract.isLibraryGroup($0.group) ? nil : $0.checksum,
                compatibility: $0.compatibility == .breaking ? "breaking" : "compatible")
        }
    }
}

extension AppContract.Method {
    /// - Parameter audience: nil for an internal method.
    fileprivate init(_ method: RPCMethodOutline, audience: Audience?, catalog: TypeCatalog) {
        let signature: RPCSignature = method.signature
        // The envelope of a step's input belongs to Apus, so the contract has only the input.
        let stepInput: (any Decodable.Type)? = (method.input as? any InputEnvelope.Type)?.contentType
        name = signature.name
        self.audience = audience?.text ?? "internal"
        effect = stepInput == nil ? "\(signature.effect)" : "step"
        streaming = signature.streaming == .none ? nil : "\(signature.streaming)"
        route = audience != nil && signature.streaming == .none ? "\(signature.restMethod) \(signature.restPath)" : nil
        request = catalog.expression(for: stepInput ?? method.input)
        response = catalog.expression(for: method.output)
        idempotencyKey = signature.idempotencyKey
        guard route != nil else { return }
        // A contract that names no status stays the same for a method that declares none.
        statuses = signature.statuses == [usualStatus] ? nil : signature.statuses
        let names: [(String, String)] = signature.headers.map { ($0.member, $0.name) }
        headers = names.isEmpty ? nil : Dictionary(names) { first, _ in first }
        responseHeaders = signature.responseHeaders.isEmpty ? nil : signature.responseHeaders.sorted()
    }
}

extension AppContract.SagaEntry {
    fileprivate init(_ saga: SagaOutline, catalog: TypeCatalog) {
        name = saga.name
        state = catalog.expression(for: saga.state)
        steps = saga.steps.map { step in
            AppContract.Step(
                name: step.name, role: step.role?.rawValue, compensates: step.hasCompensation ? true : nil,
                parallel: step.isParallel ? true : nil, signal: step.signal.map { catalog.expression(for: $0) })
        }
    }
}

extension AppContract.Key {
    fileprivate init(_ key: PartitionKey) {
        let keyed: [AppContract.Table] = key.tables.map { AppContract.Table(name: $0.name, column: $0.id) }
        let local: [AppContract.Table] = key.local.map { AppContract.Table(name: $0) }
        kind = key.isUser ? "user" : "input"
        tables = (keyed + local).sorted { $0.name < $1.name }
    }
}

private protocol TypedEvent {
    var payloadType: any Decodable.Type { get }
}

extension Event: TypedEvent {
    fileprivate var payloadType: any Decodable.Type { Payload.self }
}
