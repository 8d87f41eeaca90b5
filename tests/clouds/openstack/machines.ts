import { join } from 'node:path'
import { createProcessCloud } from '@muster/clouds/drivers/process/process-cloud.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { PROJECT_ROOT } from '../../program.ts'
import type { TriedProject } from './project.ts'

interface Server {
  readonly id: string
  readonly name: string
  readonly status: string
}

const POLL_INTERVAL_MS = 500

/** VM agents that stand in for the servers of a fake hypervisor. */
export interface PlayedServers {
  /** Stops all agents. @throws the error that prevented one from running */
  stop(): Promise<void>
}

/**
 * Runs an agent for each active server, with the user-data that nova stored, for as long as the server exists.
 *
 * @param folder - contains the machines' root directories
 */
export function playServers(project: TriedProject, folder: string): PlayedServers {
  const agentProgram = join(PROJECT_ROOT, 'bin/muster-agent')
  const machines = createProcessCloud({ folder, agentProgram, maxInstances: undefined }, systemClock)
  const stopping = new AbortController()
  const { signal } = stopping

  const start = async ({ id, name }: Server) => {
    const userData = new Secret(await project.userDataOf(id))
    const kind = { flavor: 'process', image: 'this-computer', isPublic: false, isSpot: false }
    const order = { ...kind, userData, tags: { name, agent: 'played' }, reservation: undefined }
    await machines.create({ ...order, reserve: async () => undefined }, signal)
  }
  const follow = async () => {
    const { servers } = await project.call<{ servers: readonly Server[] }>(
      'compute',
      'GET',
      `/servers/detail?all_tenants=1&project_id=${project.id}`,
    )
    const played = new Set((await machines.list(signal)).map(({ id }) => id))
    for (const server of servers) {
      if (server.status === 'ACTIVE' && !played.has(server.name)) await start(server)
    }
    for (const name of played) if (!servers.some((server) => server.name === name)) await machines.delete(name, signal)
  }
  const playing = (async () => {
    while (!signal.aborted) {
      await follow()
      await systemClock.sleep(POLL_INTERVAL_MS, signal).catch(() => undefined)
    }
  })()
  // It is awaited at the end only.
  playing.catch(() => undefined)
  return {
    async stop() {
      stopping.abort()
      try {
        await playing
      } finally {
        const { signal: always } = new AbortController()
        for (const { id } of await machines.list(always)) await machines.delete(id, always)
      }
    },
  }
}
