import { openPortsHint } from '@muster/clusters/planning/plan-gateways.ts'
import { listGatewaysOf } from '@muster/gateway/access/gateway-records.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CliDeps } from '../deps.ts'

/** Warns if a coordinator is on a gateway that accepts only ssh. @param who - has to reach it, such as `the agent` */
export async function warnIfClosed(deps: CliDeps, { baseUrl }: ApiClient, who: string): Promise<void> {
  const gateway = (await listGatewaysOf(deps, baseUrl)).find(({ hasCoordinator }) => hasCoordinator)
  if (gateway === undefined || gateway.settings?.isOpen === true) return
  deps.terminal.warn(
    `${who} cannot reach your coordinator, because its gateway accepts only ssh. ${openPortsHint(gateway.cloudName)}`,
  )
}
