extension ShopPart {
    func build(_ platform: ShopPlatform) async throws {
        switch self {
        case .user: UserHost.build(platform)
        case .auth: try await AuthHost.build(platform)
        case .cart: CartHost.build(platform)
        case .inventory: InventoryHost.build(platform)
        case .payment: PaymentHost.build(platform)
        case .mail: try MailHost.build(platform)
        case .order: try OrderHost.build(platform)
        case .dashboard: DashboardHost.build(platform)
        case .gateway: preconditionFailure("the gateway is not a service")
        }
    }
}
