import ApusApp
import ApusText
import ArgumentParser

extension ParsableCommand {
    /// Turns what `body` throws into one line on standard error and an exit status.
    func reportingFailure<T>(status: Int32 = 1, _ body: () async throws -> T) async throws -> T {
        do {
            return try await body()
        } catch let error as AppError where error.isInvalidSetting {
            throw ValidationError(error.description)
        } catch {
            StandardStream.error.print(
                "shop \(Self.configuration.commandName ?? ""): \((error as? SQLError)?.message ?? "\(error)")")
            throw ExitCode(status)
        }
    }
}
