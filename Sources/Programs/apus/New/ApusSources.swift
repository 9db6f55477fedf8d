import ApusDeployment
import Foundation

/// The Swift package of Apus that belongs to this program.
enum ApusSources {
    /// `share/apus` of an installation, or the checkout that the program was built in; nil if there is neither.
    static var directory: String? {
        let bin = URL(filePath: ProcessCommand.ownProgram).deletingLastPathComponent()
        var candidates = [bin.deletingLastPathComponent().appending(path: "share/apus").path]
        if let build = bin.path.range(of: "/.build", options: .backwards) {
            candidates.append(String(bin.path[..<build.lowerBound]))
        }
        return candidates.first { FileManager.default.fileExists(atPath: "\($0)/Sources/Programs/apus") }
    }
}
