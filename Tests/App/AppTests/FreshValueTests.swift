import ApusApp
import ApusPrimitives
import Testing

struct FreshValueTests {
    @Test(arguments: [(Duration.seconds(3600), 1), (.zero, 3)])
    func `a value is loaded again only when it is too old`(maxAge: Duration, expected: Int) async {
        let loads = Locked(0)
        let fresh = FreshValue(maxAge: maxAge) { loads.withLock { $0 += 1 } }
        for _ in 0..<3 { await fresh.value }
        #expect(loads.withLock { $0 } == expected)
    }
}
