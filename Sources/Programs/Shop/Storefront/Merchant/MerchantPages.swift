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
