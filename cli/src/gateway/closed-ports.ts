import { openPortsHint } from '@muster/clusters/planning/plan-gateways.ts'
import { listGatewaysOf } from '@muster/gateway/access/gateway-records.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CliDeps } from '../deps.ts'
import { entryOf, loadUpState } from '../files/up-state.ts'

/** Warns if a coordinator is on a gateway that accepts only ssh. @param who - has to reach it, such as `the agent` */
export async function warnIfClosed(deps: CliDeps, { baseUrl }: ApiClient, who: string): Promise<void> {
  const cloud = (await listGatewaysOf(deps, baseUrl)).find(({ hasCoordinator }) => hasCoordinator)?.cloudName
  if (cloud === undefined || entryOf((await loadUpState(deps)).clouds, cloud)?.isOpen === true) return
  deps.terminal.warn(
    `${who} cannot reach your coordinator, because its gateway accepts only ssh. ${openPortsHint(cloud)}`,
  )
}
