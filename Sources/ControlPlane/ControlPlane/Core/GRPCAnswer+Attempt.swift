import ApusEtcdAPI
import ApusGRPC
import ApusKV

extension GRPCAnswer {
    func attempt(_ body: () throws -> Void) {
        do {
            try body()
        } catch let error as EtcdError {
            fail(error.status)
        } catch let error as KVError {
            fail(EtcdError(error).status)
        } catch {
            fail(error as? GRPCError ?? GRPCError(.unknown, "the method failed", cause: error))
        }
    }
}
