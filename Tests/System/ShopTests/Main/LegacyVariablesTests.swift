import ApusApp
import Testing

@testable import shop

struct LegacyVariablesTests {
    @Test func `a cluster keeps its services on the loopback, and chooses their zones itself`() {
        var variables = AppVariables(["SHOP_INTERNAL_HOST": "10.0.0.2", "SHOP_ZONE": "west", "SHOP_DATA": "data"])
        ClusterDefaults().adjust(&variables)
        #expect(variables.values == ["SHOP_DATA": "data"])
    }

    @Test func `an error names a variable without a flag as the operator has given it`() async {
        let text: String = await AppVariables(["SHOP_FAULTS": "x"]).apply {
            String(describing: ClusterDefaults().reworded(AppError.invalid("APUS_FAULTS: 'x' is neither 1 nor 0")))
        }
        #expect(text == "SHOP_FAULTS: 'x' is neither 1 nor 0")
    }
}
