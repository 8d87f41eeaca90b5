import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { kibibytes } from '../bench/process-usage.ts'
import { runTool } from '../image/run-tool.ts'
import { until } from '../until.ts'
import { readBed } from './bed.ts'
import { startClusterWorld } from './cluster-world.ts'
import { type ClusterMachine, machinesOf, runIn } from './machines.ts'

/*
 * `measure-network.ts RUNS`, in the control network of two clouds behind NAT: deploys one cluster with an overlay and
 * one without, and prints `NetworkFigures` as one line of JSON.
 */

/** Mbit/s with Muster's overlay and without it, measured right after each other. */
export interface Pair {
  readonly muster: number
  readonly other: number
}

/** One pair for each run. */
export interface NetworkFigures {
  /** From a worker behind NAT to the head in another cloud, compared with WireGuard configured by hand. */
  readonly throughput: readonly Pair[]
  /** An all-to-all between two workers of one cloud, compared with `network: native`. */
  readonly mpi: readonly Pair[]
  /** Resident memory of each machine's agent at the end, and the part of it that is not a mapped file, in MB. */
  readonly agents: readonly { readonly name: string; readonly residentMb: number; readonly privateMb: number }[]
}

const LONG = { timeoutMs: 900_000, everyMs: 2000 }
const HAND_ADDRESSES = ['10.99.0.1', '10.99.0.2'] as const
const ALL_TO_ALL = `from mpi4py import MPI
world, size, rounds = MPI.COMM_WORLD, 4 << 20, 250
sent, received = bytearray(2 * size), bytearray(2 * size)
world.Alltoall(sent, received)
start = MPI.Wtime()
for _ in range(rounds): world.Alltoall(sent, received)
if world.rank == 0: print(16e-6 * size * rounds / (MPI.Wtime() - start))`
const MPI_JOB = 'cd /opt; runuser -u emmy -- srun --quiet --nodes=2 --constraint=cloud-a python3 all-to-all.py'

const report = (line: string) => process.stderr.write(`${line}\n`)
const bed = readBed()
await using world = await startClusterWorld(bed, report)
const keys = join(world.home, '.ssh')
mkdirSync(keys, { recursive: true, mode: 0o700 })
for (const name of ['id_ed25519', 'emmy'])
  await runTool('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', name, '-f', join(keys, name)])
const key = readFileSync(join(keys, 'emmy.pub'), 'utf8').trim()
const deployed = await deploy('wireguard', [
  { agent: 'cloud-a', min: 2 },
  { agent: 'cloud-b', min: 1 },
])
const [overlay, native] = await Promise.all(
  [deployed, await deploy('native', [{ agent: 'cloud-a', min: 2 }])].map(prepare),
)
const far = overlay?.machines.find(({ cloud }) => cloud === 'cloud-b')
if (overlay === undefined || native === undefined || far === undefined) throw new Error('a machine is missing')
await Promise.all([overlay.head, far].map((machine) => install(machine, 'iperf3')))
await connectByHand(overlay.head, far)
await runIn(bed, overlay.head, 'iperf3 --server --daemon')

report('measuring')
const throughput = await measurePairs({
  muster: () => iperf(far, 'head-0'),
  other: () => iperf(far, HAND_ADDRESSES[0]),
})
const mpi = await measurePairs({ muster: () => allToAll(overlay.head), other: () => allToAll(native.head) })
const agents = await Promise.all(overlay.machines.map(agentMemory))
process.stdout.write(`${JSON.stringify({ throughput, mpi, agents } satisfies NetworkFigures)}\n`)

/** Each side goes first in every other pair, so that a changing load favors neither. The first pair only warms up. */
async function measurePairs(sides: Readonly<Record<keyof Pair, () => Promise<number>>>): Promise<readonly Pair[]> {
  const pairs: Pair[] = []
  for (let run = 0; run <= Number(process.argv[2]); run++) {
    const pair = { muster: 0, other: 0 }
    for (const side of run % 2 === 0 ? (['muster', 'other'] as const) : (['other', 'muster'] as const))
      pair[side] = await sides[side]()
    report(`${pair.muster.toFixed(0)} and ${pair.other.toFixed(0)} Mbit/s`)
    pairs.push(pair)
  }
  return pairs.slice(1)
}

/** Deploys a cluster that is named after its network. A native one has its head behind the same NAT as its workers. */
async function deploy(name: 'wireguard' | 'native', clouds: readonly { agent: string; min: number }[]) {
  const workers = clouds.reduce((sum, { min }) => sum + min, 0)
  const definition = `apiVersion: muster/v1
kind: Cluster
metadata: { name: ${name} }
network: ${name}
services:
  - name: head
    type: fixed
    context: muster/slurm-head
    ${name === 'native' ? '' : 'access: public'}
    demand: { source: slurm }
    provides: [{ name: slurmctld, port: 6817, probe: { type: tcp } }]
  - { name: worker, type: scalable, max: ${workers}, context: muster/slurm-worker, dependsOn: [head] }
users: [{ name: emmy, keys: ["${key}"] }]
clouds: ${JSON.stringify(clouds)}
`
  await world.muster('up', world.file(`${name}.yaml`, definition), '--yes', '--no-ssh')
  return { name, workers }
}

/** Waits for a cluster's workers, and installs the MPI job on those of the first cloud. */
async function prepare({ name, workers }: { readonly name: string; readonly workers: number }) {
  const head = (await machinesOf(world, name)).find(({ service }) => service === 'head')
  if (head === undefined) throw new Error(`${name} has no head`)
  const idle = 'sinfo --noheader --Node --states=idle --format=%N | grep -v ^on-demand- | sort -u | wc -l'
  await until(`the workers of ${name}`, async () => Number(await runIn(bed, head, idle)) === workers || undefined, LONG)
  const machines = await machinesOf(world, name)
  for (const worker of machines.filter(({ service, cloud }) => service === 'worker' && cloud === 'cloud-a')) {
    await install(worker, 'openmpi-bin python3-mpi4py')
    await runIn(bed, worker, `echo '${ALL_TO_ALL}' > /opt/all-to-all.py`)
  }
  return { head, machines }
}

async function install(machine: ClusterMachine, packages: string): Promise<void> {
  const options = '--yes --no-install-recommends --option DPkg::Lock::Timeout=600'
  await runIn(bed, machine, `DEBIAN_FRONTEND=noninteractive apt-get install ${options} ${packages}`)
}

/** Sets up a second tunnel as WireGuard's quick start does, with its default MTU. The first end is public. */
async function connectByHand(...ends: readonly [ClusterMachine, ClusterMachine]): Promise<void> {
  const create =
    '(ip link add wg0 type wireguard || wireguard-go wg0) >/dev/null 2>&1; wg genkey | tee /root/key | wg pubkey'
  const keys = await Promise.all(ends.map(async (end) => (await runIn(bed, end, create)).trim()))
  for (const [own, end] of ends.entries()) {
    const other = 1 - own
    const endpoint = own === 0 ? '' : `endpoint ${ends[0].addresses[0]}:51000 persistent-keepalive 25`
    const peer = `peer ${keys[other]} ${endpoint} allowed-ips ${HAND_ADDRESSES[other]}`
    const link = `ip address add ${HAND_ADDRESSES[own]}/24 dev wg0 && ip link set wg0 up`
    await runIn(bed, end, `wg set wg0 listen-port 51000 private-key /root/key ${peer} && ${link}`)
  }
}

async function iperf(from: ClusterMachine, to: string): Promise<number> {
  const result = await runIn(bed, from, `iperf3 --client ${to} --time 3 --omit 1 --json`)
  const { end } = JSON.parse(result) as { end: { sum_received: { bits_per_second: number } } }
  return end.sum_received.bits_per_second / 1e6
}

async function allToAll(head: ClusterMachine): Promise<number> {
  const output = await runIn(bed, head, MPI_JOB)
  if (!(Number(output) > 0)) throw new Error(`the MPI job printed no result:\n${output}`)
  return Number(output)
}

async function agentMemory(machine: ClusterMachine): Promise<NetworkFigures['agents'][number]> {
  const status = await runIn(bed, machine, 'cat /proc/$(systemctl show --value --property=MainPID muster-agent)/status')
  const megabytes = (field: string) => (kibibytes(status, field) * 1024) / 1e6
  return { name: machine.name, residentMb: megabytes('VmRSS'), privateMb: megabytes('RssAnon') }
}
