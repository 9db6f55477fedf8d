public import Foundation

/// Reads Microsoft's Cloud Monitoring Dataset (microsoft/cloud-monitoring-dataset), which its authors labelled.
public enum CloudCorpus {
    /// Returns the series in the order of their names.
    ///
    /// - Parameter folder: has `data/GROUP/NAME.csv`, with the columns `TimeStamp`, `Value` and `Label`.
    public static func series(in folder: URL) throws -> [LabelledSeries] {
        let data = folder.appending(path: "data")
        let names = ((try? FileManager.default.subpathsOfDirectory(atPath: data.path)) ?? []).filter {
            $0.hasSuffix(".csv")
        }
        guard !names.isEmpty else { throw NABCorpus.Unreadable(description: "\(data.path) has no CSV files") }
        return try names.sorted().map { name in
            var (seconds, values, labels) = ([Int64](), [Double](), [Bool]())
            let text = try String(contentsOf: data.appending(path: name), encoding: .utf8)
            for line in text.split(whereSeparator: \.isNewline).dropFirst() {
                let cells = line.filter { $0 != "\"" }.split(separator: ",", omittingEmptySubsequences: false)
                guard cells.count == 3, let time = LabelledSeries.seconds(cells[0]), ["0", "1"].contains(cells[2]),
                    let value = cells[1].isEmpty ? Double.nan : Double(cells[1])
                else {
                    throw NABCorpus.Unreadable(
                        description: "data/\(name): '\(line)' is not a time, a value and a label")
                }
                seconds.append(time)
                values.append(value)
                labels.append(cells[2] == "1")
            }
            return LabelledSeries(name: name, seconds: seconds, values: values, labels: labels)
        }
    }
}
