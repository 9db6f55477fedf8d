public import Foundation
public import Logging

extension EtcdStore {
    /// Returns the store that `APUS_ENDPOINTS` and the other variables of `ControlPlaneAccess` name. Without them, it is
    /// that of a local `apus server`, at `http://127.0.0.1:2379`.
    ///
    ///     let store = try EtcdStore.fromEnvironment()
    ///     try await ServiceHost("arith", store: store, rpc: [arith]).runService(beside: [store])
    ///
    /// - Throws: `ControlPlaneAccessError`, which names the invalid variable.
    public static func fromEnvironment(
        _ environment: [String: String] = ProcessInfo.processInfo.environment,
        logger: Logger = Logger(label: "apus.etcd.store")
    ) throws -> EtcdStore {
        let access: ControlPlaneAccess =
            try ControlPlaneAccess(environment: environment) ?? ControlPlaneAccess(endpoints: ["http://127.0.0.1:2379"])
        return try access.openStore(logger: logger)
    }
}
