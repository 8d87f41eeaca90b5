import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeEach, describe, expect, test } from 'vitest'
import { parseDocument } from 'yaml'
import { CLOUDS } from '../clouds/lxd/networks.ts'
import { shareHomeFolder } from '../cluster/shared-folder.ts'
import type { RunningProgram } from '../program.ts'
import { until } from '../until.ts'
import { signInToTeam, type TeamCoordinator } from '../up/team-coordinator.ts'
import { EOS, IMAGE, type Instance, KINIT, TIMEOUT_MS, useLhcSite } from './lhc-site.ts'

/* Unprivileged containers cannot mount NFS, so /home is a folder that both clouds have already mounted. */

const LONG = { timeoutMs: 10 * 60_000, everyMs: 3000 }
const WORKERS = ['worker-cloud-a-0', 'worker-cloud-b-0', 'worker-cloud-b-1']
const RUNS = ['run1', 'run2', 'run3', 'run4']

/** One task of the sweep. It occupies its worker until the test creates `go`. */
const ANALYSIS = `xrdcp "$(cat "$1")" "$MUSTER_TASK.out"
apptainer exec ${IMAGE} sh /cvmfs/sft.cern.ch/lcg/views/setupViews.sh LCG >>"$MUSTER_TASK.out"
touch ~/started/"$(hostname)"
until [ -e ~/go ]; do sleep 1; done`

describe('htcondor-lhc on two clouds', { tags: ['lxd-clouds', 'conda-channel'], timeout: TIMEOUT_MS }, () => {
  const { site, laptop, ssh, instances } = useLhcSite('htcondor-lhc')
  const isGateway = ({ hostname }: Instance) => !/^(head|cache|worker)-/.test(hostname)
  const namesIn = async (cloud: string) =>
    (await instances(cloud)).map((one) => (isGateway(one) ? 'gateway' : one.hostname)).toSorted()
  let coordinator: TeamCoordinator
  let before: readonly string[]
  let sweep: RunningProgram
  afterAll(() => coordinator?.kill())
  beforeEach(({ onTestFailed }) => {
    onTestFailed(async () => {
      await coordinator.kill().then(coordinator.start)
      // The agents deliver the events of the outage once they have reconnected.
      const { stdout } = await laptop().start('timeout 60 muster cluster events htcondor-lhc --follow').ended
      process.stdout.write(stdout)
    })
  })

  /** Submits a job without Muster, and returns what it printed. */
  const submit = (...lines: readonly string[]) =>
    ssh(`cd "$(mktemp -dp ~)"
      printf '%s\\n' '${lines.join("' '")}' transfer_executable=false output=out error=err log=log queue | condor_submit >&2
      condor_wait -wait 300 log >&2 || cat log
      grep -q 'return value 0' log || cat err
      cat out`)

  test("up uses the team's coordinator, and starts a head and a cache in one cloud, and only a gateway in the other", async () => {
    coordinator = await signInToTeam(site(), laptop())
    before = await site().inventory()
    await shareHomeFolder(site())
    // The gateway, the head, the cache and one worker.
    await site().lxc(['project', 'set', 'cloud-a', 'limits.instances=4'])
    // These containers keep their disks in memory, so the smallest flavor cannot hold the software.
    const progress = await laptop().run(
      `muster up muster/htcondor-lhc --cloud cloud-a --add-cloud cloud-b --cpus 1 --memory 2G --max-workers 3 --init
      sed -i 's/^home:.*/home: { mounted: true }/' htcondor-lhc.yaml; muster up --yes 2>&1`,
    )
    expect(progress).not.toContain('gateway and coordinator')
    expect(await laptop().run(`muster cluster list --server ${coordinator.url}`)).toMatch(/htcondor-lhc.*ready/)
    expect(await namesIn('cloud-a')).toEqual(['cache-cloud-a-0', 'gateway', 'head-0', 'worker-cloud-a-0'])
    expect(await namesIn('cloud-b')).toEqual(['gateway'])

    const path = join(laptop().home, 'htcondor-lhc.yaml')
    const file = parseDocument(readFileSync(path, 'utf8'))
    // It must outlast the wait for a new worker's first job on a busy host.
    file.setIn(['services', 2, 'idleSeconds'], 90)
    file.setIn(['clouds', 1, 'openAfterSeconds'], 5)
    file.setIn(['clouds', 1, 'closeAfterSeconds'], 20)
    writeFileSync(path, file.toString())
    await laptop().run('muster up --yes')
  })

  test('the head has /cvmfs and Apptainer, and reads from EOS once Ada has a ticket', async () => {
    expect(await ssh(`apptainer exec ${IMAGE} ls /cvmfs/sft.cern.ch`)).toBe('lcg')
    await expect(ssh(`xrdcp ${EOS}/run1 -`)).rejects.toThrow('Auth failed')
    expect(await ssh(`${KINIT}; xrdcp -s ${EOS}/run1 - 2>&1; stat -c %a .krb5cc`)).toBe('events of run1\n600')
  })

  test('with the coordinator dead, a sweep fills the first cloud and overflows', async () => {
    await coordinator.kill()
    // A new ticket has no service ticket yet, so the workers must reach the KDC too.
    await ssh(`${KINIT}; mkdir started`)
    await laptop().run(`mkdir -p analysis/lists; cd analysis; cat >analyze.sh <<'END'\n${ANALYSIS}\nEND
      for run in ${RUNS.join(' ')}; do echo ${EOS}/$run >lists/$run.txt; done`)
    sweep = laptop().start(`cd analysis; exec muster run --each 'lists/*.txt' -- sh -e analyze.sh {}`)
    const findStarted = async () => {
      if (sweep.child.exitCode !== null) throw new Error(`the sweep ended:\n${sweep.stdout()}${sweep.stderr()}`)
      const started = (await ssh('ls started')).split('\n')
      return started.length === WORKERS.length ? started : undefined
    }
    expect(await until('a task on each worker', findStarted, LONG)).toEqual(WORKERS)
  })

  test("each cloud's squid serves its own workers, and downloads an object once", async () => {
    const object = '/cvmfs/atlas.cern.ch/.cvmfspublished'
    for (const { name, subnet } of CLOUDS) {
      const cache = (await instances(name)).find(({ hostname }) => hostname === `cache-${name}-0`)
      const clients = await cache?.run(
        `grep ${object} /var/log/squid/access.log | awk '{ print $3 }' | xargs getent hosts`,
      )
      expect(clients?.match(/(?<=^\S+ +)worker-[\w-]+/gm)?.toSorted(), clients).toEqual(
        WORKERS.filter((one) => one.includes(name)),
      )
      const address = (await cache?.run('hostname -I'))?.split(' ').find((one) => one.startsWith(subnet))
      expect(
        site()
          .mirror.requests()
          .filter((line) => line === `${address} ${object}`),
      ).toHaveLength(1)
    }
  })

  test('the results come home', async () => {
    await ssh('touch go')
    const { code, stderr } = await sweep.ended
    expect(code, stderr).toBe(0)
    for (const run of RUNS) expect(await laptop().run(`cat analysis/${run}.out`)).toBe(`events of ${run}\nview LCG`)
  })

  test('condor_submit needs no settings for a grid proxy, and container jobs have /cvmfs', async () => {
    await laptop().run('rsync -a .globus htcondor-lhc:')
    await ssh('kdestroy; voms-proxy-init')
    const outputs = await Promise.all([
      submit('executable=/usr/bin/xrdcp', `arguments=-s ${EOS}/run2 -`),
      submit(`container_image=${IMAGE}`, 'executable=/bin/ls', 'arguments=/cvmfs/sft.cern.ch'),
    ])
    expect(outputs).toEqual(['events of run2', 'lcg'])
  })

  test('the second cloud empties, still without the coordinator', async () => {
    await until('only its gateway', async () => (await namesIn('cloud-b')).join() === 'gateway' || undefined, LONG)
  })

  test('down leaves nothing in the clouds or on the coordinator', async () => {
    await coordinator.start()
    await laptop().run('muster down --yes; muster volume delete htcondor-lhc.home --yes --delete-data')
    expect(await site().inventory()).toEqual(before)
    expect(await laptop().run('muster cluster list')).not.toContain('htcondor-lhc')
  })
})
