import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import type { ClusterLogEntry } from '@muster/protocol/wire/clusters/deployments.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import type { CloudHere } from '../../clouds/cloud-agent.ts'
import type { TwoClouds } from '../../clouds/two-clouds.ts'
import { until } from '../../until.ts'

/** A machine as recorded by its cloud. Times are epoch milliseconds on this computer's clock. */
export interface MadeMachine {
  readonly tags: { readonly name: string }
  readonly address: string
  readonly createdAt: number
}

/** A cluster whose queue is controlled by the benchmark. */
export interface WatchedCluster {
  /** @returns the time at which the queue changed */
  report(waitingJobs: number, busy: readonly MadeMachine[]): number
  /** Waits for the first machine requested from a cloud after `time`. */
  machineAfter(time: number): Promise<MadeMachine>
  /** Waits for the first matching event after `time`. @returns the event's time */
  eventAfter(time: number, text: RegExp): Promise<number>
  remove(): Promise<void>
}

/** Times come from recorded timestamps, so polling can be infrequent and leave the CPUs to the cluster. */
const MAX_POLLS = { everyMs: 500, timeoutMs: 300_000 }

/** @param definitionOf - receives the head's `demand`, and must name the cluster `name` */
export async function deployWatched(
  { cli, muster, north, south }: TwoClouds,
  name: string,
  definitionOf: (demand: string) => string,
  signal: AbortSignal,
): Promise<WatchedCluster> {
  const queue = join(cli.folder, `${name}.json`)
  const report: WatchedCluster['report'] = (jobs, busy) => {
    const machines = busy.map(({ address }) => ({ address, slots: 1, usedSlots: 1 }))
    writeFileSync(`${queue}.new`, JSON.stringify({ waiting: [{ slots: 1, jobs }], machines } satisfies QueueReport))
    renameSync(`${queue}.new`, queue)
    return systemClock.now()
  }
  const earliest = <Found>(what: string, poll: () => Promise<readonly Found[]>, timeOf: (one: Found) => number) => {
    const first = async () => {
      signal.throwIfAborted()
      return (await poll()).toSorted((one, other) => timeOf(one) - timeOf(other))[0]
    }
    return until(what, first, MAX_POLLS).catch(async (cause: unknown) => {
      signal.throwIfAborted()
      throw new Error(`${String(cause)}\n${await muster('cluster', 'events', name)}`, { cause })
    })
  }
  const timesOf = async (text: RegExp) => {
    const printed = await muster('cluster', 'events', name, '--json')
    const { events } = JSON.parse(printed) as { readonly events: readonly ClusterLogEntry[] }
    return events.filter((event) => text.test(event.text)).map(({ at }) => Date.parse(at))
  }
  report(0, [])
  const definition = definitionOf(`{ source: command, command: [/bin/cat, ${queue}] }`)
  await muster('up', cli.file(`${name}.yaml`, definition), '--yes')
  return {
    report,
    machineAfter(time) {
      const poll = async () => [north, south].flatMap(machinesOf).filter(({ createdAt }) => createdAt > time)
      return earliest('a new machine', poll, ({ createdAt }) => createdAt)
    },
    eventAfter: (time, text) =>
      earliest(`the event ${text}`, async () => (await timesOf(text)).filter((at) => at > time), Number),
    remove: async () => void (await muster('down', name, '--yes', '--delete-data')),
  }
}

function machinesOf(cloud: CloudHere): readonly MadeMachine[] {
  return cloud.roots().flatMap((root) => {
    try {
      return [JSON.parse(readFileSync(join(root, '../instance.json'), 'utf8')) as MadeMachine]
    } catch {
      // The machine is being created or deleted.
      return []
    }
  })
}
