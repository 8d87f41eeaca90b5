import { join } from 'node:path'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { requestAgent } from '@muster/vm-agent/control/control-client.ts'
import type { NetworkStatus } from '@muster/vm-agent/network/network-status.ts'
import { expect } from 'vitest'
import { createMeshRig, type MeshRig } from '../rig/mesh-rig.ts'
import type { RigMachine } from '../rig/rig-machine.ts'
import { until } from '../until.ts'
import { createNatLab, type NatHost, type NatLab } from './nat-lab.ts'

const NO_JOBS = { source: 'command', command: ['/bin/echo', '{"waiting":[],"machines":[]}'] }
const DEFINITION: ClusterDefinition = {
  services: [
    { name: 'head', kind: 'singleton', access: 'public', demand: NO_JOBS },
    { name: 'login', kind: 'singleton', access: 'public' },
    { name: 'worker', kind: 'scalable' },
  ],
  clouds: [{ name: 'a' }, { name: 'b' }],
}
/** For anything that is not timed. It is generous, because the test machine may be busy. */
export const PATIENCE = { timeoutMs: 150_000, everyMs: 500 } as const
/** The time in which the network promises to heal. Its timers take about half of it. */
const HEALING_MS = 60_000
const ECHO_PORT = 5001

/** A member of the cluster on its host. */
export interface NetworkMachine {
  readonly name: string
  readonly host: NatHost
  readonly agent: RigMachine
  /** In the overlay network. */
  readonly address: string
  /** What `muster-agent network` shows; undefined while the agent does not respond. */
  status(): Promise<NetworkStatus | undefined>
  /** Starts the agent and the echo server after `host.powerOff`. */
  boot(): void
}

/** A cluster of real agents with real WireGuard, in two clouds behind NAT that use the same private range. */
export interface NetworkWorld {
  readonly lab: NatLab
  readonly rig: MeshRig
  /** Starts a machine and waits until it has an overlay address. @param name - its name in the cluster */
  add(
    name: string,
    where: { readonly cloud: string; readonly address: string; readonly floating?: string },
    prepare?: (host: NatHost) => Promise<unknown>,
  ): Promise<NetworkMachine>
  remove(): Promise<void>
}

/** Creates the clouds `a` and `b`, and a coordinator on the internet. */
export async function createNetworkWorld(network: 'wireguard' | 'native' = 'wireguard'): Promise<NetworkWorld> {
  const lab = createNatLab(['a', 'b'])
  const rig = await createMeshRig({
    host: lab.addPublicHost('coordinator', '203.0.113.50'),
    definition: { ...DEFINITION, network },
  }).catch(async (error: unknown) => {
    await lab.remove()
    throw error
  })
  let hosts = 0
  return {
    lab,
    rig,
    async add(name, { cloud, address, floating }, prepare) {
      hosts += 1
      const host = lab.addHost(cloud, `host${hosts}`, address, floating)
      await prepare?.(host)
      const announce = `announce = /ip4/${floating}/tcp/4001, /ip4/${address}/tcp/4001`
      const agent = await rig.addMachine(host, name.replace(/-.*/, ''), Number(name.replace(/.*-/, '')), {
        flags: ['--wireguard', 'on'],
        settings: floating === undefined ? '' : `listen = /ip4/0.0.0.0/tcp/4001\n${announce}\n`,
      })
      const serve = () => host.start('socat', [`TCP-LISTEN:${ECHO_PORT},fork,reuseaddr`, 'EXEC:cat'])
      serve()
      const status = async () => {
        const at = { stateDirectory: join(agent.root, 'var/lib/muster') }
        try {
          for await (const { network } of requestAgent(
            at,
            { command: 'network', connect: [] },
            AbortSignal.timeout(20_000),
          ))
            return network ?? undefined
        } catch {
          if (agent.program().child.exitCode !== null) throw new Error(`${name} ended:\n${agent.program().stderr()}`)
        }
        return undefined
      }
      const first = await until(`${name} to have an overlay address`, status, PATIENCE)
      const boot = () => {
        agent.start()
        serve()
      }
      return { name, host, agent, address: first.address, status, boot }
    },
    async remove() {
      await rig.remove()
      await lab.remove()
    },
  }
}

/** Waits for something about a machine. A timeout shows its status and its log. */
export async function eventually<T>(machine: NetworkMachine, what: string, poll: () => Promise<T | undefined | false>) {
  try {
    return await until(`${machine.name}: ${what}`, async () => (await poll()) || undefined, PATIENCE)
  } catch (error) {
    const log = machine.agent.program().stderr().split('\n').slice(-30).join('\n')
    const device = (await machine.host.run('wg show; ip route')).output
    throw new Error(`${String(error)}\n${JSON.stringify(await machine.status(), null, 1)}\n${device}\n${log}`)
  }
}

type PeerStatus = NetworkStatus['peers'][number]

/** Waits until a machine reports a measured path to another that has these properties. */
export function hasPath(from: NetworkMachine, to: NetworkMachine, expected: Partial<PeerStatus>): Promise<PeerStatus> {
  const matches = (peer: PeerStatus) =>
    peer.latencyMs !== undefined &&
    peer.mtu !== undefined &&
    Object.entries({ address: to.address, ...expected }).every(
      ([key, value]) => peer[key as keyof PeerStatus] === value,
    )
  return eventually(from, `${JSON.stringify(expected)} to ${to.name}`, async () =>
    (await from.status())?.peers.find(matches),
  )
}

/** Whether one of a few pings gets a response. */
export async function canPing(from: NetworkMachine, to: Pick<NetworkMachine, 'address'>): Promise<boolean> {
  return (await from.host.run(`ping -q -c 1 -i 0.5 -w 2 ${to.address}`)).isOk
}

/** Waits until a ping gets a response. */
export async function reaches(from: NetworkMachine, to: NetworkMachine): Promise<void> {
  await eventually(from, `a ping to ${to.name}`, () => canPing(from, to))
}

/** Sends bytes to another machine's echo server. @returns how many came back */
export async function echo(from: NetworkMachine, to: NetworkMachine, bytes: number): Promise<number> {
  const client = `timeout 120 socat -t 120 - TCP:${to.address}:${ECHO_PORT}`
  return Number((await from.host.run(`head -c ${bytes} /dev/zero | ${client} | wc -c`)).output)
}

/** Opens a TCP connection to another machine's echo server, like a job that lasts through a fault. */
export function openConnection(from: NetworkMachine, to: NetworkMachine) {
  const client = from.host.start('socat', ['-', `TCP:${to.address}:${ECHO_PORT}`], { isStdinOpen: true })
  let sent = 0
  return {
    /** Resolves when full-sized packets have made the round trip on this same connection. */
    async carriesOn(): Promise<void> {
      client.child.stdin?.write('x'.repeat(20_000))
      sent += 20_000
      await eventually(from, `its connection to ${to.name} to carry on`, async () => client.stdout().length === sent)
    },
    /** The same, after a fault. @throws if that takes longer than promised */
    async heals(): Promise<void> {
      const start = performance.now()
      await this.carriesOn()
      expect(performance.now() - start).toBeLessThan(HEALING_MS)
    },
    close: () => client.stop(),
  }
}
