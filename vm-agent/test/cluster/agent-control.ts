import { join } from 'node:path'
import type { Mesh } from '@muster/mesh/mesh.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { type Clock, systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { createAgentCluster } from '@muster/vm-agent/agent/agent-cluster.ts'
import type { ApplyReport } from '@muster/vm-agent/apply/apply-report.ts'
import { createAgentControl } from '@muster/vm-agent/control/control-service.ts'
import { readFacts } from '@muster/vm-agent/machine/read-facts.ts'

/** The control socket of an agent below `root`. If a mesh is given, the machine is a member of it. */
export async function controlBelow(
  root: string,
  mesh: Mesh | undefined,
  {
    clock = systemClock,
    onApplied = () => undefined,
  }: { clock?: Clock; onApplied?: (report: ApplyReport) => void } = {},
): Promise<Service> {
  const base = { clock, random: systemRandom, log: silentLog }
  const none = { address: undefined, dnsListen: undefined, metricsListen: undefined }
  const settings = { root, stateDir: join(root, 'var/lib/muster'), ...none }
  const cluster = await createAgentCluster({ ...base, settings, readFacts })
  const { membership } = cluster
  return createAgentControl({
    ...base,
    updates: undefined,
    showPin: async () => undefined,
    onApplied,
    stateDirectory: join(root, 'var/lib/muster'),
    cluster: {
      ...cluster,
      membership: mesh === undefined ? membership : { ...membership, mesh: () => mesh, onChange: mesh.onChange },
    },
  })
}
