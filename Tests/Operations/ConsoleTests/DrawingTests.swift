import ApusPrimitives
import Testing

@testable import ApusConsole

struct DrawingTests {
    @Test(
        arguments: [
            (0, "0"), (0.5, "0.5"), (10, "10"), (100, "100"), (1_200, "1200"), (12_345, "12.3 k"), (-2.5e6, "-2.5 M"),
            (0.00123, "0.00123"), (1e300, "1e+300"), (.nan, "NaN"), (-.infinity, "-Inf"),
        ] as [(Double, String)])
    func `a number has about three digits`(_ value: Double, _ text: String) {
        #expect(Figures.number(value) == text)
    }

    @Test func `callers are drawn above their callees`() {
        let layout = GraphLayout(count: 3, edges: [(2, 1), (1, 0), (2, 0)])
        #expect((0..<3).map { layout.point(of: $0).row } == [2, 1, 0])
        #expect(layout.path(between: 2, 0).map(\.row) == [0, 1, 2])
    }

    /// At 330 pixels, a node is 28 % wide.
    @Test func `in any graph, nodes do not overlap on a telephone and no edge crosses one`() {
        var random = SeededRandom(seed: 30)
        for _ in 0..<100 {
            let count = Int.random(in: 1...14, using: &random)
            let edges = (0..<Int.random(in: 0...30, using: &random)).map { _ in
                (from: Int.random(in: 0..<count, using: &random), to: Int.random(in: 0..<count, using: &random))
            }
            let layout = GraphLayout(count: count, edges: edges)
            let nodes = (0..<count).map(layout.point)
            let lanes = edges.flatMap { layout.path(between: $0.from, $0.to).dropFirst().dropLast() }
            for (index, node) in nodes.enumerated() {
                #expect((14...86).contains(node.x))
                #expect(nodes[..<index].allSatisfy { $0.row != node.row || abs($0.x - node.x) >= 28 })
                #expect(lanes.allSatisfy { $0.row != node.row || abs($0.x - node.x) >= 14 })
            }
        }
    }
}
