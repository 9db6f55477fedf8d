/// Chooses the subtrees that a page contains, and those that are expanded at first.
///
/// It goes level by level, so that a huge trace shows its outline and not only its first branch.
struct SpanFolds {
    static let maxRows: Int = 1_000
    static let maxChildren: Int = 100
    /// Browsers limit the nesting of elements.
    private static let maxDepth: Int = 64
    /// A level is expanded if at most this many rows are then visible. Paths to failed spans may use twice as many.
    private static let maxVisibleRows: Int = 100
    /// Subtrees of this size are expanded with their parent, and a page shows at least this many rows.
    private static let fewRows: Int = 10

    private(set) var children: [Int: ArraySlice<Int>] = [:]
    private(set) var expanded: Set<Int> = []

    /// - Parameter selection: returns the children of a row that the page should contain.
    init(_ tree: SpanTree, top: [Int], selection: (Int) -> ArraySlice<Int>) {
        var level: [Int] = top
        var count: Int = top.count
        var visible: Set<Int> = Set(top)
        for _ in 0..<Self.maxDepth {
            let added: Int = level.filter(visible.contains).reduce(0) { $0 + selection($1).count }
            let fits: Bool = visible.count + added <= Self.maxVisibleRows
            let parents: [Int] = level.filter { tree.failures[$0] > 0 } + level.filter { tree.failures[$0] == 0 }
            level = []
            for parent in parents {
                let own: ArraySlice<Int> = selection(parent)
                guard !own.isEmpty, count + own.count <= Self.maxRows else { continue }
                children[parent] = own
                count += own.count
                level += own
                let limit: Int = tree.failures[parent] > 0 ? 2 * Self.maxVisibleRows : Self.fewRows
                if !visible.contains(parent) {
                    if tree.descendants[parent] <= Self.fewRows { expanded.insert(parent) }
                } else if fits || visible.count < limit {
                    expanded.insert(parent)
                    visible.formUnion(own)
                }
            }
        }
    }

    mutating func expandAll() { expanded = Set(children.keys) }

    mutating func collapseAll(but kept: [Int]) { expanded = Set(kept) }
}
