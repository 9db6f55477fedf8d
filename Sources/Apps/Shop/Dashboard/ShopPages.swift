import ApusConsole
import ApusSecurity

/// The shop's two pages: a section of the console, and the same in public behind the gateway.
struct ShopPages: ConsoleSection {
    let tab = ConsoleTab(title: "Shop", path: "/shop")
    let brokers: any EventBrokers
    let overview: FreshValue<ConsolePage>
    let sale: FreshValue<ConsolePage>

    init(_ platform: ShopPlatform) throws {
        let source = try DashboardSource(platform)
        brokers = source.brokers
        overview = FreshValue(maxAge: .seconds(1)) { await source.snapshot().page }
        sale = FreshValue(maxAge: .milliseconds(250)) { [client = platform.client, clock = platform.clock] in
            await SaleStatus(asking: client).page(now: clock.milliseconds)
        }
    }

    func addRoutes(to routes: PageRoutes) {
        routes.get(tab.path) { _ in
            var page = await overview.value
            page.tools = .button("Sale", to: tab.path + "/sale")
            return page
        }
        routes.get(tab.path + "/sale") { _ in await sale.value }
    }
}
