import Testing

@Suite struct TidyTests {
    /// A file with a breach, and the line and rule that tidy must report for it.
    struct Plant {
        let rule: String
        let line: Int
        let path: String
        let content: String

        init(_ rule: String, line: Int = 1, _ path: String, _ content: String) {
            self.rule = rule
            self.line = line
            self.path = path
            self.content = content
        }
    }

    /// Returns a clean tree with all `plants`, and the expected breaches. Files called `New` or `A` are numbered.
    private func tree(with plants: [Plant]) throws -> (tree: PlantedTree, breaches: [String]) {
        let tree = try PlantedTree()
        var breaches: [String] = []
        for (number, plant) in plants.enumerated() {
            let path = plant.path.replacing(/(?<name>\/(?:New|NewTests|A|a))(?<end>\.(?:swift|md))$/) {
                "\($0.name)\(number)\($0.end)"
            }
            try tree.write(plant.content, to: path)
            breaches.append("\(path):\(plant.line): \(plant.rule)")
        }
        return (tree, breaches)
    }

    @Test func aCleanTreePasses() throws {
        let report = try PlantedTree().tidy()
        #expect(report.output == "")
        #expect(report.status == 0)
    }

    @Test func everyBreachIsNamedWithFileLineAndRule() throws {
        let (tree, breaches) = try tree(with: Self.breaches)
        let report = try tree.tidy()
        let missed = Set(breaches).subtracting(report.breaches)
        let invented = Set(report.breaches).subtracting(breaches)
        #expect(missed.isEmpty)
        #expect(invented.isEmpty)
        #expect(report.breaches.count == breaches.count)
        #expect(report.status == 1)
    }

    @Test func oneBreachIsEnough() throws {
        let tree = try PlantedTree()
        try tree.write("import Foundation\n", to: "Sources/Coordination/KV/Bad.swift")
        let report = try tree.tidy()
        #expect(report.status == 1)
        #expect(report.output == "Sources/Coordination/KV/Bad.swift:1: core-import: a core may not import Foundation\n")
    }

    @Test func codeThatOnlyResemblesABreachPasses() throws {
        let report = try tree(with: Self.permitted + Self.portable).tree.tidy()
        #expect(report.output == "")
        #expect(report.status == 0)
    }

    @Test(arguments: [
        ("| module | what it is |\n", ["1: map: no row for KV"]),
        (PlantedTree.row("KV") + PlantedTree.row("KV"), ["2: map: a second row for KV"]),
        (PlantedTree.row("KV") + PlantedTree.row("Gone"), ["2: map: Gone is not a module"]),
    ])
    func theMapHasOneRowForEachModule(map: String, breaches: [String]) throws {
        let tree = try PlantedTree()
        try tree.write("house.core(\"KV\")\n", to: "Package.swift")
        try tree.write(map, to: "docs/concepts/architecture.md")
        let said = try tree.tidy().output.split(separator: "\n").filter { $0.contains(": map: ") }
        #expect(said.map(String.init) == breaches.map { "docs/concepts/architecture.md:\($0)" })
    }

    @Test func `a replaced pattern is rejected with the name of its replacement`() throws {
        let tree = try PlantedTree()
        try tree.write("ServerBootstrap(group: a)\n", to: "Sources/Services/RPC/Bad.swift")
        #expect(try tree.tidy().output.hasSuffix("Bad.swift:1: replaced: 'ServerBootstrap(': use Listener (Net)\n"))
    }

    @Test func `a forbidden dependency is rejected, also through another module`() throws {
        let tree = try PlantedTree()
        let manifest = """
            house.platform("Config", on: ["Coordination"])
            house.platform("DNS", on: ["Config"])
            house.platform("Gateway", on: ["RPC"])

            """
        try tree.write(manifest, to: "Package.swift")
        let output = try tree.tidy().output
        #expect(output.contains(":2: dependency: DNS must not depend on Coordination (DNS -> Config -> Coordination)"))
        #expect(output.contains(":3: dependency: Gateway must not depend on RPC (Gateway -> RPC): JSON has"))
    }

    @Test func `the libraries of applications may not reach the heavy modules`() throws {
        let tree = try PlantedTree()
        let heavy = ["Cluster", "Console", "ControlPlane", "Deployment", "Documents", "Gateway", "Identity", "Mesh"]
        let manifest = """
            house.adapter("App", on: \(heavy))
            house.adapter("Testing", on: ["App"])

            """
        try tree.write(manifest, to: "Package.swift")
        let output = try tree.tidy().output
        for module in heavy {
            #expect(output.contains(":1: dependency: App must not depend on \(module) "))
            #expect(output.contains(":2: dependency: Testing must not depend on \(module) "))
        }
    }

    @Test func everyRuleHasABreachHere() throws {
        let rules = try PlantedTree.tidy("--rules").output.split(separator: "\n").map { $0.prefix { $0 != " " } }
        #expect(rules.map(String.init) == Set(Self.breaches.map(\.rule) + ["dependency"]).sorted())
    }

    @Test func aDirectoryWithoutAPackageIsRejected() throws {
        #expect(try PlantedTree.tidy("/nowhere").status == 2)
    }
}
