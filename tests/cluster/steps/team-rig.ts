import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type MailServer, startMailServer } from '@muster/coordinator/test/notifications/mail-server.ts'
import { forwardPort, OWN_NAMESPACE } from '../../rig/forward-port.ts'
import type { RigDefinition } from '../../scenario/scenario.ts'
import { type BatchClouds, startBatchClouds } from '../batch-clouds.ts'
import type { Bed } from '../bed.ts'
import { type ClusterWorld, startClusterWorld } from '../cluster-world.ts'
import { createLaptop, type Laptop } from '../laptop.ts'
import { runIn } from '../machines.ts'

/** Two LXD clouds with their agents, a coordinator that sends mail, and Alice, who is signed in to it. */
export interface TeamRig {
  /** Holds what a step starts for the later ones. */
  readonly stack: AsyncDisposableStack
  readonly clouds: BatchClouds
  readonly bed: Bed
  readonly world: ClusterWorld
  readonly laptop: Laptop
  /** Alice's public ssh key. */
  readonly key: string
  readonly mail: MailServer
  /** Machines that were killed or frozen on purpose, with the time in epoch milliseconds. Their successors have the same names. */
  readonly lost: { readonly name: string; readonly at: number }[]
  /** The most workers that `listMachines` has seen at once. */
  mostWorkers: number
}

/** A machine, as its cloud agent lists it. */
export type Machine = Awaited<ReturnType<typeof listMachines>>[number]

/** The price of a machine in each cloud, in EUR per hour. */
export const PRICES = [0.12, 0.3] as const
/** A wait that takes a minute on an idle host has taken more than six in the suite, beside three other tests. */
export const LONG = { timeoutMs: 12 * 60_000, everyMs: 1000 }

export const TEAM_RIG: RigDefinition<TeamRig> = {
  needs: ['lxd-clouds', 'conda-channel', 'chromium'],
  async start(stack) {
    const options = { isBehindNat: true, release: 'trixie', packages: ['restic'] } as const
    const clouds = stack.adopt(await startBatchClouds('stock', options), (started) => started.remove())
    const { bed } = clouds
    const mail = stack.use(await startMailServer())
    await forwardPort(stack, mail.smtp.port, { clients: bed.control.namespace, server: OWN_NAMESPACE })
    const configFile = join(bed.folder, 'coordinator.ini')
    writeFileSync(configFile, mail.settings)
    const world = stack.use(await startClusterWorld(bed, () => undefined, { configFile, prices: PRICES }))
    const laptop = createLaptop(world, bed.control.namespace)
    const key = await laptop.generateKey('id_ed25519')
    return { stack, clouds, bed, world, laptop, key, mail, lost: [], mostWorkers: 0 }
  },
  async diagnose(rig) {
    const logs = ['lab', 'batch'].map((name) => rig.world.musterJson('cluster', 'events', name))
    const head = onHead(rig, 'journalctl --lines=40 --no-pager; sinfo --Node --long; squeue --all')
    const parts = [listMachines(rig).then((machines) => JSON.stringify(machines)), ...logs, head]
    return (await Promise.all(parts.map((part) => part.catch(String)))).join('\n')
  },
  shell: ({ world }) => world.shell,
}

/** Lists the launched machines by cloud and name. This works without the coordinator. */
export async function listMachines(rig: TeamRig, service = '') {
  const lists = rig.bed.clouds.map(async ({ name: cloud }) =>
    (await rig.world.listedIn(cloud)).map(({ machine = '', ...listed }) => ({ ...listed, name: machine, cloud })),
  )
  const all = (await Promise.all(lists)).flat().filter(({ instance }) => instance !== undefined)
  rig.mostWorkers = Math.max(rig.mostWorkers, all.filter(({ name }) => name.startsWith('worker')).length)
  return all.filter(({ name }) => name.startsWith(service))
}

/** Returns the head in the first cloud that has one. */
export async function findHead(rig: TeamRig): Promise<Machine> {
  const [head] = await listMachines(rig, 'head')
  if (head === undefined) throw new Error('there is no head')
  return head
}

/** Runs a shell command as root on the head, through the cloud. */
export async function onHead(rig: TeamRig, command: string): Promise<string> {
  return (await runIn(rig.bed, await findHead(rig), command)).trim()
}
