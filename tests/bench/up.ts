import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import { listGatewayRecords } from '@muster/gateway/access/gateway-records.ts'
import { gatewaySshArguments } from '@muster/gateway/access/gateway-ssh.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { HEAD_ADDRESS, plainSlurmUserData } from '../cluster/plain-slurm.ts'
import { explainMissing } from '../needs/missing.ts'
import { createLaptop, type Laptop } from '../up/laptop.ts'
import { type Site, STOCK_IMAGE, startSite } from '../up/site.ts'
import type { Benchmark, BenchRow } from './report.ts'
import { median } from './statistics.ts'

/** A run takes about three minutes, so it counts as this many repetitions. */
const RUN_WEIGHT = 6
const MAX_RATIO = 1.8
const MAX_SENT_MB = 15
const MIN_RSYNC_RATIO = 0.8
const RSYNC_MB = 300
const RSYNC_ROUNDS = 3
const GATEWAY_MEMORY_MIB = 1024

/** What Muster installs besides Slurm. */
const ON_EVERY_NODE = ['wireguard-tools', 'wireguard-go', 'rsync', 'sudo']
const ON_THE_HEAD = ['slurmdbd', 'mariadb-server-core', 'mariadb-client-core']

const WITH_MUSTER = `muster up --cloud cloud-a --cpus 1 --yes 2>&1
cd project
muster run -- sort --output=result input 2>&1`

const WITH_SCRIPT = `launch() {
  lxc launch --quiet ${STOCK_IMAGE} "$@" --config limits.cpu=1 --config limits.memory=1GiB --config cloud-init.user-data="$(cat)" </dev/null
  lxc exec $1 -- sh -c 'until [ -e /run/cloud-init/result.json ]; do sleep 0.2; done'
}
launch plain-head --device eth0,ipv4.address=${HEAD_ADDRESS} <<'END'
${plainSlurmUserData('slurm-head', [...ON_EVERY_NODE, ...ON_THE_HEAD])}END
launch plain-gateway <<'END'
#cloud-config
packages: [socat]
END
launch plain-worker <<'END'
${plainSlurmUserData('slurm-worker', ON_EVERY_NODE)}END
lxc exec plain-head -- timeout 120 sh -c 'until sinfo --noheader | grep -q idle; do sleep 0.2; done; srun sort' < project/input > project/result`

/** Measures the time from an LXD credential to the result of the first job. */
export const up: Benchmark = {
  name: 'up',
  title: 'From credentials to the first result, compared with a shell script',
  missing: () => explainMissing('lxd-clouds'),
  async run({ runs, report }) {
    await using site = await startSite()
    using laptop = await createLaptop(site)
    await laptop.install()
    await laptop.run(`mkdir project; printf 'b\\na\\n' > project/input`)
    const [muster, script, memoryMiB]: [number[], number[], number[]] = [[], [], []]
    const [sentMB, rsyncRatios]: [number[], number[]] = [[], []]
    let phases: readonly BenchRow[] = []
    for (let run = 0; run < runs / RUN_WEIGHT; run++) {
      script.push((await timeResult(laptop, WITH_SCRIPT)).seconds)
      await laptop.run('lxc delete --force plain-gateway plain-head plain-worker')
      const sentBefore = await sentBytes(laptop)
      const { seconds, output } = await timeResult(laptop, WITH_MUSTER)
      sentMB.push(((await sentBytes(laptop)) - sentBefore) / 1e6)
      muster.push(seconds)
      phases = phasesOf(output, seconds)
      report(`up: Muster ${seconds.toFixed(0)} s, script ${script.at(-1)?.toFixed(0)} s`)
      memoryMiB.push(await gatewayMemoryMiB(site))
      rsyncRatios.push(await compareRsync(laptop))
      await laptop.run('muster down --yes; muster volume delete lab.home --yes --delete-data')
    }
    const ratio = median(muster) / median(script)
    const memory = Math.max(...memoryMiB)
    const [sent, rsync] = [Math.max(...sentMB), median(rsyncRatios)]
    const totals = Object.entries({ 'shell script': script, Muster: muster }).map(([what, seconds]) => ({
      what,
      numbers: { 'median s': median(seconds), 'last s': seconds.at(-1) ?? 0 },
    }))
    return {
      name: up.name,
      title: up.title,
      rows: [...totals, ...phases],
      targets: [
        { goal: `at most ${MAX_RATIO} times as long as the script`, measured: ratio, isMet: ratio <= MAX_RATIO },
        { goal: `at most ${MAX_SENT_MB} MB leave the laptop`, measured: sent, isMet: sent <= MAX_SENT_MB },
        {
          goal: `rsync through the gateway reaches ${MIN_RSYNC_RATIO} times the speed of a plain ProxyJump`,
          measured: rsync,
          isMet: rsync >= MIN_RSYNC_RATIO,
        },
        {
          goal: `the gateway needs at most ${GATEWAY_MEMORY_MIB} MiB`,
          measured: memory,
          isMet: memory <= GATEWAY_MEMORY_MIB,
        },
      ],
      notes: [
        'both start a gateway, a head and a worker, one after the other, and install the same packages from a local mirror',
        'the script configures only Slurm: no accounting database, users, network or shared home',
        "memory is the sum of the peak resident sizes of the gateway's processes after the job",
      ],
    }
  },
}

/** @throws if the commands leave no correct result */
async function timeResult(laptop: Laptop, commands: string) {
  await laptop.run('rm -f project/result')
  const startedAt = systemClock.monotonic()
  const output = await laptop.run(commands)
  const seconds = (systemClock.monotonic() - startedAt) / 1000
  if ((await laptop.run('cat project/result')) !== 'a\nb') throw new Error(`The result is wrong:\n${output}`)
  return { seconds, output }
}

/** The steps of `up` that took a second or more, and the time outside of them. */
function phasesOf(output: string, total: number): readonly BenchRow[] {
  const steps = Array.from(output.matchAll(/^\[(\d+):(\d\d)\] (.*)/gm), ([, minutes, seconds, text]) => ({
    what: `  ${text === 'Done' ? 'Planning, and "muster run" with its new worker' : text}`,
    at: Number(minutes) * 60 + Number(seconds),
  }))
  return steps
    .map(({ what, at }, index) => ({ what, numbers: { 'last s': (steps[index + 1]?.at ?? total) - at } }))
    .filter(({ numbers }) => numbers['last s'] > 0)
}

async function sentBytes(laptop: Laptop): Promise<number> {
  return Number(await laptop.run(`awk '$1 == "eth0:" { print $10 }' /proc/net/dev`))
}

/** The speed of an upload to `lab`, relative to one through root's `ssh -W` on the gateway, which ProxyJump runs. */
async function compareRsync(laptop: Laptop): Promise<number> {
  const environment = {
    configFolder: join(laptop.home, '.config/muster'),
    stateFolder: '',
    childEnv: {},
    variables: {},
  }
  const computer = { environment, clock: systemClock, signal: new AbortController().signal }
  const [gateway] = await listGatewayRecords(computer)
  if (gateway === undefined) throw new Error('The laptop knows no gateway')
  const [, , head] = (await laptop.run('ssh lab printenv SSH_CONNECTION')).split(' ')
  const jump = ['ssh', '-W', `${head}:22`, ...(await gatewaySshArguments(computer, gateway))]
  writeFileSync(join(laptop.home, 'jump'), `#!/bin/sh\nexec ${jump.map(quoteShell).join(' ')}\n`, { mode: 0o755 })
  await laptop.run(`head -c ${RSYNC_MB}MB /dev/urandom > large`)
  const time = async (ssh: string) => {
    await laptop.run('ssh lab rm -f large')
    const startedAt = systemClock.monotonic()
    await laptop.run(`rsync -e '${ssh}' large lab:`)
    return systemClock.monotonic() - startedAt
  }
  const ratios: number[] = []
  for (let round = 0; round < RSYNC_ROUNDS; round++)
    ratios.push((await time('ssh -oProxyCommand=./jump')) / (await time('ssh')))
  return median(ratios)
}

async function gatewayMemoryMiB({ lxc }: Site): Promise<number> {
  const listing = await lxc(['list', '--project', 'cloud-a', '--format', 'json'])
  const instances: { name: string; profiles: string[] }[] = JSON.parse(listing)
  const gateway = instances.find(({ profiles }) => profiles.some((name) => name.startsWith('muster-gw')))?.name ?? ''
  const sum = `cat /proc/[0-9]*/status | awk '/^VmHWM/ { kib += $2 } END { print kib / 1024 }'`
  return Number(await lxc(['exec', '--project', 'cloud-a', gateway, '--', 'sh', '-c', sum]))
}
