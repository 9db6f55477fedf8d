import ApusIdentity
import Testing

struct SPIFFEIDTests {
    @Test func `an ID parses from its description`() throws {
        let id = try SPIFFEID(namespace: "shop", account: "order_2")
        #expect(id.description == "spiffe://cluster.local/ns/shop/sa/order_2")
        #expect(id.principal == "cluster.local/ns/shop/sa/order_2")
        #expect(try SPIFFEID(id.description) == id)
    }

    @Test(arguments: [
        "", "spiffe://a", "https://a.b/ns/x/sa/y", "spiffe:///ns/x/sa/y", "spiffe://A/ns/x/sa/y",
        "spiffe://a:1/ns/x/sa/y",
        "spiffe://u@a/ns/x/sa/y", "spiffe://a/ns/../sa/y", "spiffe://a/ns//sa/y", "spiffe://a/ns/x/sa/y/",
        "spiffe://a/ns/x/sa/y?z", "spiffe://a/ns/x/sa/y#z", "spiffe://a/ns/%41/sa/y", "spiffe://a/ns/é/sa/y",
        "spiffe://a/ns/x/sa/*", "spiffe://a/ns/x/sa/" + String(repeating: "y", count: 2048),
    ])
    func `an ID that the standard forbids is rejected`(text: String) {
        #expect(throws: IdentityError.self) { try SPIFFEID(text) }
    }
}
