import ApusStorage
import Foundation
import TestSupport
import Testing

@Suite struct FileCreationTests {
    @Test func `of concurrent creators one succeeds, and its file is whole and private`() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("key")
        let winners = await withTaskGroup(of: UInt8?.self) { group in
            for byte in UInt8(1)...8 {
                group.addTask {
                    do throws(DiskError) { try DiskFolder.create(fileAt: path, with: [byte]) } catch {
                        #expect(error.number == EEXIST)
                        return nil
                    }
                    return byte
                }
            }
            return await group.reduce(into: [UInt8]()) { if let byte = $1 { $0.append(byte) } }
        }
        #expect(try DiskFolder(path: directory.path).contents(of: "key") == winners && winners.count == 1)
        #expect(try FileManager.default.attributesOfItem(atPath: path)[.posixPermissions] as? Int == 0o600)
        #expect(try DiskFolder(path: directory.path).names() == ["key"])
    }
}
