import ApusHosting
import ApusSecurity
import HTTPTypes
import Hummingbird
import ServiceLifecycle

/// Builds an instance of the dashboard.
enum DashboardHost {
    static func make(_ platform: ShopPlatform) throws -> ServiceHost {
        let page = try DashboardPage()
        let source = try DashboardSource(platform)
        let snapshots = FreshValue(maxAge: .seconds(1)) { await source.snapshot() }
        let salePages = FreshValue(maxAge: .milliseconds(250)) {
            page.html(SaleView(await SaleStatus(asking: platform.client), now: platform.clock.milliseconds))
        }
        let settings = SettingsRoutes(desk: platform.controls.settings)
        // It is built after the services of this process.
        return platform.host(services: platform.configsOfOthers() + [source.brokers as any Service]) { router in
            settings.add(to: router)
            OverdueRoutes(client: platform.client).add(to: router)
            router.get("/") { _, _ in response(page.html(DashboardView(await snapshots.value))) }
            router.get("/sale") { _, _ in response(await salePages.value) }
            router.get("/internal/sale") { _, _ in try Response.json(await SaleStatus(asking: platform.client)) }
            router.put("/internal/stock/:product") { request, context in
                let change = try await request.decodeStrictly(as: StockChange.self, context: context)
                let restock = InventoryAPI.Restock(
                    productID: try context.identifier("product"), available: change.available)
                return try Response.json(try await platform.client.call(InventoryRPC.restock, restock, of: .inventory))
            }
        }
    }

    private struct StockChange: Decodable {
        let available: Int64
    }

    private static func response(_ html: String) -> Response {
        var headers = HTTPFields()
        for (name, value) in DashboardPage.headers {
            if let name = HTTPField.Name(name) { headers[name] = value }
        }
        return Response(status: .ok, headers: headers, body: ResponseBody(byteBuffer: ByteBuffer(string: html)))
    }
}
