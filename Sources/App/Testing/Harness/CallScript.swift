import ApusPrimitives

/// The fakes and crashes that a test has planned, and the calls that have happened.
final class CallScript: Sendable {
    private struct Crash {
        let component: String
        let method: String
        let matches: @Sendable (any Sendable) -> Bool
    }

    let mailServer: TestMailServer = TestMailServer()
    let dependencies: DependencyValues
    private let fakes: Locked<[Fake]> = Locked([])
    private let crashes: Locked<[Crash]> = Locked([])
    private let inputs: Locked<[String: [any Sendable]]> = Locked([:])

    init() { dependencies = DependencyValues([.offline, mailServer.fake].dependencies) }

    var fakeServices: [RPCService] { fakes.withLock { $0.compactMap(\.service) } }

    func replaceFakes(with new: [Fake]) {
        fakes.withLock { $0 = new }
        mailServer.use(new)
        dependencies.values.withLock { $0.merge(new.dependencies) { $1 } }
    }

    func record<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) {
        inputs.withLock { $0[method.signature.name, default: []].append(input) }
    }

    func inputs<Input, Output>(of method: RPCMethod<Input, Output>) -> [Input] {
        inputs.withLock { $0[method.signature.name] ?? [] }.compactMap { $0 as? Input }
    }

    func planCrash<Input, Output>(
        of component: String, after method: RPCMethod<Input, Output>,
        where matches: @escaping @Sendable (Input) -> Bool = { _ in true }
    ) {
        let crash = Crash(component: component, method: method.signature.name) { ($0 as? Input).map(matches) == true }
        crashes.withLock { $0.append(crash) }
    }

    func takeCrash<Input, Output>(after method: RPCMethod<Input, Output>, _ input: Input) -> String? {
        crashes.withLock { crashes in
            let index = crashes.firstIndex { $0.method == method.signature.name && $0.matches(input) }
            return index.map { crashes.remove(at: $0).component }
        }
    }

    /// Throws if a crash is still planned, since the test would pass without having tested it.
    func checkCrashes() throws {
        guard let crash = crashes.withLock({ $0.first }) else { return }
        throw AppError(
            "the planned crash of \(crash.component) did not happen, because no call of \(crash.method) succeeded")
    }
}
