import ApusText
import ArgumentParser
import Foundation

extension WrittenTime.DateOrder: ExpressibleByArgument {}

extension MetricFile {
    /// The flags that resolve what a file leaves open.
    struct Options: ParsableArguments {
        enum DecimalMark: String, CaseIterable, ExpressibleByArgument { case point, comma }

        @Option(help: "A column of values, by name or by number from 1. Repeatable.")
        var column: [String] = []
        @Option(help: ArgumentHelp("Analyze only this series. Repeatable.", valueName: "name"))
        var series: [String] = []
        @Option(
            help: ArgumentHelp("A column that names the series of a row, or none. Repeatable.", valueName: "column"))
        var by: [String] = []
        @Option(
            help: ArgumentHelp(
                "The column of the times, or none. Give it twice for a date and a time of day.", valueName: "column"))
        var time: [String] = []
        @Option(
            help: ArgumentHelp(
                "The zone of times that name none, and of the output, such as Europe/Berlin.", valueName: "zone"))
        var timezone: String?
        @Option(help: "How to read 01/02/26, if the file does not show it.") var dates: WrittenTime.DateOrder?
        @Option(help: "The decimal mark, if the file does not show it.") var decimal: DecimalMark?
        @Option(help: ArgumentHelp("The line of the header, or 0 if there is none.", valueName: "line"))
        var header: Int?
        @Option(help: "The encoding of the file, such as windows-1252.", transform: TextEncoding.named)
        var encoding: TextEncoding = .utf8
        @Flag(help: "Read KB, MB and GB as powers of 1024, not of 1000.") var binaryUnits: Bool = false

        var zone: ZoneRules? { timezone.flatMap(ZoneRules.init(named:)) }

        func validate() throws {
            if let timezone, zone == nil {
                throw ValidationError("--timezone \(timezone) is not in the time zone database; try Europe/Berlin")
            }
            if let header, header < 0 { throw ValidationError("--header must be 0 or more, not \(header)") }
        }
    }
}
