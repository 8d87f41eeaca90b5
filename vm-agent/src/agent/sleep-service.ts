import { MeshError } from '@muster/mesh/mesh-error.ts'
import { SLEEP_PROTOCOL } from '@muster/mesh/rpc/program-requests.ts'
import { decodeJson, encodeJson } from '@muster/protocol/encoding/json.ts'
import { SleepRequest } from '@muster/protocol/wire/clusters/sleep.ts'
import { aborted } from '@muster/runtime/async/aborted.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import { agentsFor } from '../assignment/poll-assignment.ts'
import type { Membership } from '../cluster/membership.ts'
import { createSleepHandler, type SleepDeps } from '../sleep/sleep-handler.ts'

/** Serves `createSleepHandler` to this machine's cloud agent. */
export function createSleepService(deps: SleepDeps, membership: Pick<Membership, 'session' | 'onChange'>): Service {
  const handle = createSleepHandler(deps)
  let served: ReturnType<Membership['session']>
  const serve = () => {
    const session = membership.session()
    if (session === undefined || session === served) return
    served = session
    session.node.programs.serve(SLEEP_PROTOCOL, async (bytes, peer, signal) => {
      if (!agentsFor(session.mesh).includes(peer))
        throw new MeshError('refused', "Only this machine's cloud agent may send this request")
      const request = decodeJson(SleepRequest, bytes)
      if (request === undefined) throw new MeshError('malformed', 'The request is malformed')
      return encodeJson(await handle(request, signal))
    })
  }
  return {
    name: 'sleep',
    async run({ signal, ready }) {
      const stop = membership.onChange(serve)
      serve()
      ready()
      await aborted(signal)
      stop()
    },
  }
}
