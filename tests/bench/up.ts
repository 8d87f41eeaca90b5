import { cachedNpmPackages } from '@muster/packaging/npm-packages.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { lxdMissing } from '../clouds/lxd/lxd-clouds.ts'
import { HEAD_ADDRESS, plainSlurmUserData } from '../cluster/plain-slurm.ts'
import { imageMissing } from '../image/test-image.ts'
import { createLaptop, type Laptop } from '../up/laptop.ts'
import { type Site, STOCK_IMAGE, startSite } from '../up/site.ts'
import type { Benchmark } from './report.ts'
import { median } from './statistics.ts'

/** Maximum number of runs. Each takes about two minutes. */
const MAX_RUNS = 2
const MAX_RATIO = 1.5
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
packages: [nftables, conntrack]
END
launch plain-worker <<'END'
${plainSlurmUserData('slurm-worker', ON_EVERY_NODE)}END
lxc exec plain-head -- timeout 120 sh -c 'until sinfo --noheader | grep -q idle; do sleep 0.2; done; srun sort' < project/input > project/result`

/** Measures the time from an LXD credential to the result of the first job. */
export const up: Benchmark = {
  name: 'up',
  title: 'From credentials to the first result, compared with a shell script',
  missing: () => lxdMissing() ?? imageMissing(),
  async run({ runs, report }) {
    await using site = await startSite()
    using laptop = await createLaptop(site)
    await laptop.install(Object.values(await cachedNpmPackages()))
    await laptop.run(`mkdir project; printf 'b\\na\\n' > project/input`)
    const [muster, script, memoryMiB]: [number[], number[], number[]] = [[], [], []]
    for (let run = 0; run < Math.min(runs, MAX_RUNS); run++) {
      script.push(await timeResult(laptop, WITH_SCRIPT))
      await laptop.run('lxc delete --force plain-gateway plain-head plain-worker')
      muster.push(await timeResult(laptop, WITH_MUSTER))
      memoryMiB.push(await gatewayMemoryMiB(site))
      await laptop.run('muster down --yes; muster volume delete lab.home --yes --delete-data')
      report(`up: Muster ${muster.at(-1)?.toFixed(0)} s, script ${script.at(-1)?.toFixed(0)} s`)
    }
    const ratio = median(muster) / median(script)
    const memory = Math.max(...memoryMiB)
    return {
      name: up.name,
      title: up.title,
      rows: Object.entries({ Muster: muster, 'shell script': script }).map(([what, seconds]) => ({
        what,
        numbers: { 'median s': median(seconds), 'longest s': Math.max(...seconds) },
      })),
      targets: [
        { goal: `at most ${MAX_RATIO} times as long as the script`, measured: ratio, isMet: ratio <= MAX_RATIO },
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

/** @returns seconds @throws if the commands leave no correct result */
async function timeResult(laptop: Laptop, commands: string): Promise<number> {
  await laptop.run('rm -f project/result')
  const startedAt = systemClock.monotonic()
  const output = await laptop.run(commands)
  const seconds = (systemClock.monotonic() - startedAt) / 1000
  if ((await laptop.run('cat project/result')) !== 'a\nb') throw new Error(`The result is wrong:\n${output}`)
  return seconds
}

async function gatewayMemoryMiB({ lxc }: Site): Promise<number> {
  const listing = await lxc(['list', '--project', 'cloud-a', '--format', 'json'])
  const instances: { name: string; profiles: string[] }[] = JSON.parse(listing)
  const gateway = instances.find(({ profiles }) => profiles.some((name) => name.startsWith('muster-gw')))?.name ?? ''
  const sum = `cat /proc/[0-9]*/status | awk '/^VmHWM/ { kib += $2 } END { print kib / 1024 }'`
  return Number(await lxc(['exec', '--project', 'cloud-a', gateway, '--', 'sh', '-c', sum]))
}
