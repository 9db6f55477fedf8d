import ApusAnomaly
import ApusCSV
import ApusPrimitives
import ApusText
import ArgumentParser
import Foundation

struct AnomalyCommand: ParsableCommand {
    struct Report {
        let analyses: [SeriesAnalysis]
        let lines: [String]
        /// The lines for standard error.
        let notes: [String]
    }

    static let configuration = CommandConfiguration(
        commandName: "anomaly", abstract: "Detect and explain anomalies in CSV time series.",
        discussion: """
            Reads the exports of dashboards, databases and spreadsheets, and analyzes each series in them. A sample is \
            compared with those before it. `alarm` marks new behaviour; `begins` and `ends` enclose a period outside the \
            expected band.

              apus anomaly latency.csv --plot latency.svg
              apus anomaly errors.csv --column payment --tolerance 0.01

            Exit status: 0 with or without alarms; 1 if the file cannot be read or is ambiguous; 64 for an invalid flag.
            """)
    static let maxBytes: Int = 256 << 20
    static let maxNotes: Int = 20

    @Argument(help: "The CSV file, or - for standard input.") var file: String
    @OptionGroup(title: "Reading the file") var reading: MetricFile.Options
    @Option(help: "Ignore differences from the expected value up to this size.") var tolerance: Double = 0
    @Option(help: "The same, as a fraction of the expected value.") var relativeTolerance: Double = 0
    @Option(help: "The number of samples to learn from before detection starts.")
    var warmUp: Int = AnomalySettings().warmUpSamples
    @Flag(help: "Print the verdict on every sample, as CSV.") var all: Bool = false
    @Option(help: ArgumentHelp("Draw the series, the expected band and the alarms.", valueName: "file.svg"))
    var plot: String?
    @Flag(inversion: .prefixedNo, help: "Print a small chart of each series. The default is on for a terminal.")
    var chart: Bool?

    func validate() throws {
        for (name, value) in [("--tolerance", tolerance), ("--relative-tolerance", relativeTolerance)] {
            guard value.isFinite, value >= 0 else { throw ValidationError("\(name) must be 0 or more, not \(value)") }
        }
        guard warmUp >= AnomalySettings.minWarmUpSamples else {
            throw ValidationError("--warm-up must be at least \(AnomalySettings.minWarmUpSamples), not \(warmUp)")
        }
        // Requiring the extension also protects the CSV file, which `--plot` would take if its own value was forgotten.
        if let plot, !plot.lowercased().hasSuffix(".svg") {
            throw ValidationError("--plot writes SVG, so the name must end in .svg, unlike \(plot)")
        }
        if all, chart == true { throw ValidationError("--chart cannot be combined with --all, which prints CSV") }
    }

    func run() throws {
        let problem: String
        do {
            let report = try report(on: Array(try bytes()), chartWidth: chartWidth)
            for note in report.notes { StandardStream.error.print("Note: \(note)") }
            print(report.lines.joined(separator: "\n"))
            return try savePlot(of: report.analyses)
        } catch let error as ValidationError {
            problem = error.message
        } catch let error as CSVError {
            problem = error.description
        }
        StandardStream.error.print("Error: \(file): \(problem)".withoutControls)
        throw ExitCode.failure
    }

    /// - Parameter chartWidth: the width of the terminal, or nil for no charts.
    func report(on bytes: [UInt8], chartWidth: Int? = nil) throws -> Report {
        let metrics = try MetricFile(try CSVFile(bytes, encoding: reading.encoding).text, options: reading)
        let settings = AnomalySettings(
            warmUpSamples: warmUp, tolerance: tolerance, relativeTolerance: relativeTolerance)
        let isNamed: Bool = metrics.hasSeveralSeries
        let analyses: [SeriesAnalysis] = metrics.series.map { series in
            let name: String = series.name.withoutControls
            let label: String = !isNamed ? "" : all ? CSV.line([name]) + "," : name + "  "
            return SeriesAnalysis(series, settings: settings, label: label, listsEverySample: all)
        }
        guard analyses.contains(where: \.isAnalyzed) else {
            let most: Int = analyses.map(\.points.count).max() ?? 0
            let which: String = analyses.count > 1 ? " in the longest of \(analyses.count) series" : ""
            throw ValidationError("the warm-up takes \(warmUp) samples, and there are only \(most)\(which)")
        }
        var lines: [String] = chartWidth.map { TerminalChart.lines(analyses, width: $0) } ?? []
        if all { lines.append((isNamed ? "series," : "") + "time,value,expected,status,score,confidence") }
        lines += analyses.flatMap(\.lines)
        if !all { lines += analyses.map { (isNamed ? "\($0.series.name.withoutControls): " : "") + $0.summary } }
        let more: Int = metrics.notes.count - Self.maxNotes
        let notes: [String] = metrics.notes.prefix(Self.maxNotes).map(\.withoutControls)
        return Report(analyses: analyses, lines: lines, notes: notes + (more > 0 ? ["and \(more) more notes"] : []))
    }

    private var chartWidth: Int? {
        guard !all, chart != false else { return nil }
        return TerminalChart.terminalWidth ?? (chart == true ? 80 : nil)
    }

    private func savePlot(of analyses: [SeriesAnalysis]) throws {
        guard let plot else { return }
        do {
            try Data(AnomalyPlot(analyses).svg.utf8).write(to: URL(filePath: plot))
        } catch {
            StandardStream.error.print("Error: cannot write \(plot): \(ErrorText.reason(error))")
            throw ExitCode.failure
        }
    }

    private func bytes() throws -> Data {
        guard let handle = file == "-" ? .standardInput : FileHandle(forReadingAtPath: file) else {
            throw ValidationError(String(cString: strerror(errno)))
        }
        var bytes = Data()
        while bytes.count <= Self.maxBytes {
            let chunk: Data?
            do { chunk = try handle.read(upToCount: 1 << 20) } catch {
                throw ValidationError("not a file that can be read")
            }
            guard let chunk, !chunk.isEmpty else { return bytes }
            bytes += chunk
        }
        throw ValidationError("more than \(Self.maxBytes >> 20) MiB")
    }
}
