import { systemClock } from '@muster/runtime/time/clock.ts'
import { explainMissing } from '../../needs/missing.ts'
import { outputOf, startProgram } from '../../program.ts'
import { until } from '../../until.ts'
import { createLaptop } from '../../up/laptop.ts'
import { startSite } from '../../up/site.ts'
import type { Benchmark } from '../report.ts'
import { median } from '../statistics.ts'

const MAX_EXTRA_SECONDS = 15
/** Falling asleep takes about a minute, so a round counts as this many repetitions. */
const RUN_WEIGHT = 4

/** Compares a login that wakes a cluster with the boot of its head. */
export const scaleWake: Benchmark = {
  name: 'scale-wake',
  title: "Waking a cluster by ssh, compared with its head's own boot",
  missing: () => explainMissing('lxd-clouds'),
  async run({ runs, report }) {
    await using site = await startSite()
    using laptop = await createLaptop(site)
    const lxc = (command: string, ...args: readonly string[]) => site.lxc([command, '--project', 'cloud-a', ...args])
    const findInstance = async (status: string) => {
      const instances: Record<'name' | 'status', string>[] = JSON.parse(await lxc('list', '--format', 'json'))
      return instances.find((one) => one.status === status)?.name
    }
    await laptop.install()
    await laptop.run(`muster up --cloud cloud-a --cpus 1 --init
      sed -i 's/type: scalable/&, idleSeconds: 10/' lab.yaml; echo 'sleepAfter: 30s' >> lab.yaml
      muster up --yes 2>&1`)
    const [wakes, boots]: [number[], number[]] = [[], []]
    let [head, gateway, address] = ['', '', '']
    for (let run = 0; run < runs / RUN_WEIGHT; run++) {
      head = await until('the head to stop', () => findInstance('Stopped'), { timeoutMs: 600_000, everyMs: 2000 })
      gateway = (await findInstance('Running')) ?? ''
      await until(
        'the cluster to sleep',
        async () =>
          JSON.parse((await laptop.start('muster status --json').ended).stdout).status.state === 'asleep' || undefined,
      )
      const startedAt = systemClock.monotonic()
      address = (await laptop.run('ssh lab printenv SSH_CONNECTION')).split(' ')[2] ?? ''
      wakes.push((systemClock.monotonic() - startedAt) / 1000)
      report(`scale: woke in ${wakes.at(-1)?.toFixed(1)} s`)
    }
    // It would start a head that is powered off.
    await lxc('exec', gateway, '--', 'systemctl', 'stop', 'muster-cloud-agent')
    const awaitSshd = `until timeout 0.5 bash -c 'head -c4 </dev/tcp/${address}/22' 2>/dev/null | grep -q SSH-; do sleep 0.1; done`
    while (boots.length < wakes.length) {
      await lxc('stop', head)
      const startedAt = systemClock.monotonic()
      await lxc('start', head)
      await outputOf(
        startProgram('nsenter', [`--net=/run/netns/${site.host}`, 'timeout', '120', 'sh', '-c', awaitSshd]),
      )
      boots.push((systemClock.monotonic() - startedAt) / 1000)
    }
    const extra = median(wakes) - median(boots)
    const times = {
      'ssh to a sleeping cluster, until its command has run': wakes,
      'lxc start, until sshd responds': boots,
    }
    return {
      name: scaleWake.name,
      title: scaleWake.title,
      rows: Object.entries(times).map(([what, seconds]) => ({
        what,
        numbers: { 'median s': median(seconds), 'max s': Math.max(...seconds) },
      })),
      targets: [
        {
          goal: `at most ${MAX_EXTRA_SECONDS} s more than the boot`,
          measured: extra,
          isMet: extra <= MAX_EXTRA_SECONDS,
        },
      ],
      notes: ['nothing is simulated: the cluster comes from "muster up", and its machines are LXD containers'],
    }
  },
}
