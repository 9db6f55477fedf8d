import Testing

@testable import apus

@Suite struct AnomalyChartTests {
    private typealias Export = MetricExport

    private func svg(_ text: String) throws -> String { AnomalyPlot(try Export.report(text).analyses).svg }

    /// Returns the data of the last SVG path with this class, which belongs to the last panel.
    private func path(_ name: String, in svg: String) throws -> Substring {
        try #require(svg.split(separator: "<path class='\(name)' d='").last).prefix { $0 != "'" }
    }

    @Test func `a plot has a panel for each series, and names stay text`() throws {
        let text: String = Export.text("time,<script>&'\u{1B}x,db\n") { "\($0.time),\($0.value),\($0.other)" }
        let svg: String = try svg(text)
        #expect(svg.ranges(of: "class='name'").count == 2)
        #expect(svg.contains(">&#60;script&#62;&#38;&#39; x</text>") && !svg.contains("<script"))
        #expect(svg.contains("<title>2026-03-14 14:42:00: "))
        #expect(try path("band", in: svg).hasSuffix("z"))
        #expect(try !Export.report(text, chartWidth: 80).lines.joined().contains("\u{1B}"))
    }

    @Test func `a long series keeps its spike and its gap in a bounded path`() throws {
        let rows: [String] = (0..<4000).map { index in
            let time: Int = 1_773_496_800 + index + (index < 2000 ? 0 : 500)
            return "\(time),\(index == 3001 ? 900 : 100 + index % 3)\n"
        }
        let line: Substring = try path("value", in: svg("ts,value\n" + rows.joined()))
        let numbers: [Double] = line.replacing("h0", with: " ").split { $0 == " " || $0 == "M" }.compactMap {
            Double($0)
        }
        let heights: [Double] = stride(from: 1, to: numbers.count, by: 2).map { numbers[$0] }
        #expect(heights.count <= 2 * 870 && line.count { $0 == "M" } == 2)
        #expect(heights.count { $0 < 60 } == 1)
    }

    @Test func `with too many series, those with alarms are drawn`() throws {
        let names: String = (0..<AnomalyPlot.maxPanels).map { "s\($0)," }.joined()
        let flat = String(repeating: "1,", count: AnomalyPlot.maxPanels)
        let svg: String = try svg(Export.text("time,\(names)spiky\n") { "\($0.time),\(flat)\($0.value)" })
        #expect(svg.ranges(of: "class='name'").count == AnomalyPlot.maxPanels)
        #expect(svg.contains(">spiky<") && svg.contains("Series not drawn: 1"))
    }

    @Test(arguments: [["0", "0"], ["1.7e308", "-1.7e308"], ["5e-324", "0"], ["1e15", "1000000000000001"]])
    func `extreme values have finite coordinates`(cells: [String]) throws {
        let report = try Export.report(Export.text("") { cells[$0.index % 2] }, chartWidth: 1)
        let svg: String = AnomalyPlot(report.analyses).svg
        #expect(try path("value", in: svg).allSatisfy { "Mh0123456789. ".contains($0) })
    }

    @Test func `the terminal chart marks the alarm below the spike`() throws {
        let text: String = Export.text("time,latency\n") { "\($0.time),\($0.value) ms" }
        let lines: [String] = try Export.report(text, chartWidth: 80).lines
        #expect(lines[0] == "latency (ms)")
        #expect(lines[1] == "2500 │" + String(repeating: " ", count: 42) + "█")
        #expect(Array(lines[5])[48] == "^")
        #expect(try Export.report(text, chartWidth: 51).lines.prefix(7).allSatisfy { $0.count <= 50 })
    }
}
