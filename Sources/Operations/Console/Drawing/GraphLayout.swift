/// Places a directed graph in rows, callers above those they call (after Sugiyama, Tagawa and Toda, 1981). An edge that
/// skips a row gets a lane between that row's nodes, so no edge crosses a node.
struct GraphLayout {
    struct Point: Equatable {
        let row: Int
        /// The horizontal position, in percent of the width.
        let x: Double
    }

    /// The number of nodes that fit side by side on a phone's screen.
    static let maximumNodesInRow = 3
    /// The width of a lane, relative to the width of a node.
    private static let laneWidth = 0.14

    private enum Slot: Hashable {
        case node(Int)
        /// The lane that all edges from this node share.
        case lane(Int)
    }

    private(set) var rowCount = 0
    private var rows: [Int]
    private var positions: [[Slot: Double]] = []

    /// - Parameter edges: between `0..<count`; cycles and loops are allowed.
    init(count: Int, edges: [(from: Int, to: Int)]) {
        rows = Array(repeating: -1, count: count)
        assignRows(edges.filter { $0.from != $0.to })
        let downward = edges.filter { $0.from != $0.to }.map {
            rows[$0.from] < rows[$0.to] ? $0 : (from: $0.to, to: $0.from)
        }
        for row in 0..<rowCount { positions.append(place(row, downward)) }
    }

    func point(of node: Int) -> Point { Point(row: rows[node], x: positions[rows[node]][.node(node)] ?? 50) }

    /// Returns one point in each row, from the upper of the two nodes to the lower. A loop has no points.
    func path(between one: Int, _ other: Int) -> [Point] {
        guard one != other else { return [] }
        let (upper, lower) = rows[one] < rows[other] ? (one, other) : (other, one)
        let lanes = (rows[upper] + 1..<rows[lower]).map { Point(row: $0, x: positions[$0][.lane(upper)] ?? 50) }
        return [point(of: upper)] + lanes + [point(of: lower)]
    }

    private mutating func assignRows(_ edges: [(from: Int, to: Int)]) {
        while case let left = rows.indices.filter({ rows[$0] < 0 }), !left.isEmpty {
            let open = edges.filter { rows[$0.from] < 0 && rows[$0.to] < 0 }
            func callers(_ node: Int) -> Int { open.count { $0.to == node } }
            func calls(_ node: Int) -> Int { open.count { $0.from == node } }
            // Place nodes with outgoing calls first, since deferring the others does not make the graph taller.
            var next = left.filter { callers($0) == 0 }.sorted { (calls($1), $0) < (calls($0), $1) }
            // A cycle is cut at the node that most looks like its beginning.
            if next.isEmpty { next = left.min { callers($0) - calls($0) < callers($1) - calls($1) }.map { [$0] } ?? [] }
            for node in next.prefix(Self.maximumNodesInRow) { rows[node] = rowCount }
            rowCount += 1
        }
    }

    /// Orders the slots of a row by the mean position of their predecessors.
    private func place(_ row: Int, _ edges: [(from: Int, to: Int)]) -> [Slot: Double] {
        func above(_ source: Int) -> Double {
            positions[row - 1][.node(source)] ?? positions[row - 1][.lane(source)] ?? 50
        }
        let passing = Set(edges.filter { rows[$0.from] < row && row < rows[$0.to] }.map(\.from)).sorted()
        let lanes = passing.map { (slot: Slot.lane($0), wish: above($0), width: Self.laneWidth) }
        let nodes = rows.indices.filter { rows[$0] == row }.map { node in
            let sources = edges.filter { $0.to == node }.map { above($0.from) }
            return (
                slot: Slot.node(node), wish: sources.isEmpty ? 100 : sources.reduce(0, +) / Double(sources.count),
                width: 1.0
            )
        }
        // Lanes get narrower before nodes do.
        let squeeze = min(1, 3 / Double(max(lanes.count, 1)))
        let slots = (lanes.map { (slot: $0.slot, wish: $0.wish, width: $0.width * squeeze) } + nodes).sorted {
            $0.wish < $1.wish
        }
        let total = slots.map(\.width).reduce(0, +)
        var (found, used) = ([Slot: Double](), 0.0)
        for slot in slots {
            found[slot.slot] = (used + slot.width / 2) / total * 100
            used += slot.width
        }
        return found
    }
}
