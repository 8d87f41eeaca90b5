import { readBed } from './bed.ts'
import { type ClusterWorld, startClusterWorld } from './cluster-world.ts'
import { contextsOf, definitionOf } from './definition.ts'
import { type ClusterMachine, machinesOf, runIn } from './machines.ts'

/** The cluster of this folder, and the person who changes it. */
export interface BatchCluster
  extends Pick<ClusterWorld, 'api' | 'muster' | 'musterJson' | 'file' | 'coordinator'>,
    AsyncDisposable {
  /** Saves the contexts of all its services. @param campaign - see `contextsOf` */
  publish(campaign: string): Promise<void>
  /** Writes the definition of `definitionOf`. @returns its path */
  define(workers: number): string
  /** Machines as reported by the agents. */
  machines(service?: string): Promise<readonly ClusterMachine[]>
  /** Runs a command on the head. @returns its output */
  onHead(command: string): Promise<string>
}

/** Starts a coordinator and the agents of both clouds; nothing is deployed yet. */
export async function startBatchCluster(report: (line: string) => void): Promise<BatchCluster> {
  const bed = readBed()
  const world = await startClusterWorld(bed, report)
  const machines = async (service?: string) =>
    (await machinesOf(world, 'batch')).filter((one) => service === undefined || one.service === service)
  return {
    ...world,
    async publish(campaign) {
      for (const [name, text] of contextsOf(bed.control.address, campaign)) {
        await world.muster('context', 'save', world.file(`${name}.context`, text), '--name', name)
      }
    },
    define: (workers) => world.file('batch.yaml', definitionOf(workers)),
    machines,
    async onHead(command) {
      const [head] = await machines('head')
      if (head === undefined) throw new Error('there is no head')
      return (await runIn(bed, head, command)).trim()
    },
    [Symbol.asyncDispose]: () => world[Symbol.asyncDispose](),
  }
}
