import ApusApp

enum MerchantPages {
    static func tabs(_ current: String) -> HTML {
        let lists: KeyValuePairs<String, String> = [
            "Products": MerchantProductList.path, "Orders": MerchantOrderList.path,
        ]
        let links: [HTML] = lists.map {
            "<a href='\($0.value)'\(if: $0.value == current, " aria-current='true'")>\($0.key)</a>"
        }
        return "<nav class='tabs' aria-label='Merchant'>\(links)</nav>"
    }
}

extension StoreRequest {
    /// Calls one of the merchant's methods for products, which partition 1 serves.
    @discardableResult
    func callCatalog<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws -> Output {
        try await api.asUser { try await $0.inventory.call(method, input, at: .partition(1)) }
    }
}
