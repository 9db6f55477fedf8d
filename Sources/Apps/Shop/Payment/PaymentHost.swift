import ApusApp
import ApusHosting
import ApusResilience
import Crypto
import ServiceLifecycle

enum PaymentHost {
    static func build(_ platform: ShopPlatform) {
        let config = platform.config()
        let vault = CardVault(key: SymmetricKey(data: platform.data.key))
        let service = PaymentService(
            database: platform.data.database, vault: vault,
            tunables: SettingValues(config), clock: platform.clock, logger: platform.logger)
        let services: [any Service] = [config] + service.upkeep(time: .continuous, logger: platform.logger)
        platform.serve(services: services, rpc: PaymentRPC.serving(service)) {
            PaymentRoutes(service: service, gate: OrderGate(partition: platform.partition)).add(to: $0)
        }
    }
}
