import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { CONTROL_ADDRESS } from '../clouds/lxd/networks.ts'
import { inNamespace } from '../rig/namespaces.ts'
import { copyTree } from '../trees/debian-tree.ts'
import { WITH_HTCONDOR } from '../trees/recipe.ts'
import { until } from '../until.ts'
import { editDefinition } from '../up/edit-definition.ts'
import { hostNameOf, inInstance, listInstances } from '../up/instances.ts'
import { createLaptop, type Laptop } from '../up/laptop.ts'
import { type Site, startSite } from '../up/site.ts'
import { type CondorMachine, startCondorMachine } from './condor-machine.ts'

/*
 * A pool with Debian's defaults runs in the laptop's network. The cloud is behind NAT, so the pool cannot open a
 * connection to any of its machines.
 */

const CLUSTER = 'htcondor-workers'
const TIMEOUT_MS = 15 * 60_000
const LONG = { timeoutMs: 8 * 60_000, everyMs: 4000 }
const POOL = `CONDOR_HOST = ${CONTROL_ADDRESS}
NETWORK_INTERFACE = ${CONTROL_ADDRESS}
use ROLE : CentralManager, Submit
NEGOTIATOR_INTERVAL = 5
`
const AUTHORIZATIONS = '-authz READ -authz ADVERTISE_STARTD -authz ADVERTISE_MASTER'
const job = (script: string, more = '') => `executable = /bin/sh
transfer_executable = false
arguments = "-c '${script}'"
request_memory = 50
${more}
queue`

describe('workers for a pool that exists already', { tags: ['lxd-clouds', 'htcondor'], timeout: TIMEOUT_MS }, () => {
  const stack = new AsyncDisposableStack()
  let site: Site
  let laptop: Laptop
  let pool: CondorMachine
  let hasFailed = false

  const machines = async () => {
    const instances = (await listInstances({ site })).filter(({ isGateway }) => !isGateway)
    return Promise.all(instances.map(async (one) => ({ ...one, hostname: await hostNameOf({ site }, one) })))
  }
  const workers = async () => (await machines()).filter(({ hostname }) => hostname !== 'scaler-0')
  // The gateway and the scaler remain.
  const untilNoWorkers = () =>
    until('no workers', async () => (await listInstances({ site })).length === 2 || undefined, LONG)
  const status = async () => (await laptop.start('muster status 2>&1').ended).stdout.replaceAll(/\s+/g, ' ')
  const untilStatus = (text: string) =>
    until(`the status to say "${text}"`, async () => (await status()).includes(text) || undefined, LONG)
  const launches = async () => (await laptop.run(`muster cluster events ${CLUSTER}`)).match(/Scaling worker.*/g) ?? []

  beforeAll(async () => {
    site = stack.use(await startSite(['condor']))
    laptop = stack.use(await createLaptop(site))
    const tree = stack.use(await copyTree(WITH_HTCONDOR))
    const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'muster-pool-')))
    const host = { name: 'pool', address: CONTROL_ADDRESS, namespace: site.control.namespace }
    const hosts = `127.0.0.1 localhost\n${CONTROL_ADDRESS} pool\n`
    pool = startCondorMachine(host, { tree: tree.root, folder }, { values: {}, hosts, settings: POOL })
    stack.defer(async () => void (await pool.program.stop('SIGKILL')))
    await laptop.install()
  }, TIMEOUT_MS)
  afterAll(() => stack.disposeAsync(), TIMEOUT_MS)
  beforeEach(({ skip, onTestFailed }) => {
    skip(hasFailed, 'an earlier step has failed')
    onTestFailed(async () => {
      hasFailed = true
      const logs = 'journalctl --lines=30 --unit="muster*"; tail -n 15 /var/log/condor/{Master,Start}Log; true'
      for (const { name, hostname } of await machines())
        process.stdout.write(
          `=== ${hostname}\n${await inInstance({ site }, name, `bash -c '${logs}'`).catch(String)}\n`,
        )
      process.stdout.write(await pool.run('condor_q -allusers -nobatch; tail -n 20 /var/log/condor/SchedLog'))
      process.stdout.write((await laptop.start(`muster status; muster cluster events ${CLUSTER}`).ended).stdout)
    }, TIMEOUT_MS)
  })

  test('up starts a scaler, and no worker stays while the pool has no jobs', async () => {
    const create = `condor_token_create -identity condor@${CONTROL_ADDRESS} ${AUTHORIZATIONS}`
    const token = await until('a token', async () => (await pool.output(create.split(' ')))?.trim() || undefined)
    writeFileSync(join(laptop.home, 'token'), token, { mode: 0o644 })
    await laptop.run(`muster up muster/${CLUSTER} --cloud cloud-a --cpus 1 --memory 2G --max-workers 3 --init`)
    const file = join(laptop.home, `${CLUSTER}.yaml`)
    for (const index of [0, 1]) editDefinition(file, ['services', index, 'parameters'], { manager: CONTROL_ADDRESS })
    editDefinition(file, ['services', 1, 'idleSeconds'], 45)
    process.stdout.write(await laptop.run('muster up --secret-file token=token --yes 2>&1'))
    await untilNoWorkers()
  })

  test('a job launches one worker from zero, and runs there', async () => {
    for (const more of [
      'requirements = OpSys == "WINDOWS"',
      'request_cpus = 64',
      'requirements = HasTapeRobot is true',
    ])
      await pool.submit(`${job('true', more)} 20`)
    await pool.submit(job('hostname; id -un', 'requirements = Cloud == "cloud-a"\noutput = /tmp/out'))
    const output = async () => ((await pool.output(['cat', '/tmp/out'])) ?? '') || undefined
    expect(await until('the output of the job', output, LONG)).toMatch(/^worker-cloud-a-\d\ncondor-slot1\n$/)
    // This job keeps the worker for the next test.
    await pool.submit(job('until [ -e /run/go ]; do sleep 1; done; echo done', 'output = /tmp/long'))
    await untilStatus("60 idle jobs whose requirements this cluster's workers do not meet")
    expect((await launches()).join('\n')).not.toMatch(/→ [2-9]/)
  })

  test('if the pool refuses the token or is unreachable, the busy worker stays and no other is launched', async () => {
    const isRunning = async () => (await pool.run('condor_q -allusers -run -af ClusterId')) !== '' || undefined
    await until('the job to run', isRunning, LONG)
    const busy = await workers()
    expect(busy).toHaveLength(1)

    await pool.run('echo SEC_TOKEN_REVOCATION_EXPR = true >/etc/condor/config.d/70-revoked; condor_reconfig')
    await pool.submit(`${job('true')} 5`)
    await untilStatus(`The pool ${CONTROL_ADDRESS} refuses the token`)
    const block =
      'table inet pool { chain input { type filter hook input priority 0; ct state new iifname eth0 tcp dport 9618 drop; }; }'
    inNamespace(site.control.namespace, 'nft -f -', block)
    await untilStatus(`The pool ${CONTROL_ADDRESS} is unreachable`)
    const waited = `JobStatus == 1 && RequestCpus == 1 && time() - QDate > 120 && ProcId == 4 && ClusterId == 6`
    const haveWaited = async () =>
      (await pool.run(`condor_q -allusers -constraint '${waited}' -af ProcId`)) || undefined
    await until('the jobs to outlast the idle timeout', haveWaited, LONG)
    expect(await workers()).toEqual(busy)

    await pool.run('condor_rm 6; rm /etc/condor/config.d/70-revoked; condor_reconfig')
    inNamespace(site.control.namespace, 'nft delete table inet pool')
    await inInstance({ site }, busy[0]?.name ?? '', 'touch /run/go')
    await until(
      'the job to finish',
      async () => (await pool.output(['cat', '/tmp/long'])) === 'done\n' || undefined,
      LONG,
    )
    // The output arrives before the job leaves the queue.
    const readStarts = async () => (await pool.run('condor_history 5 -af NumJobStarts')) || undefined
    expect(await until("the job's history", readStarts, LONG)).toBe('1\n')
  })

  test("the idle worker goes away, and down leaves the pool's jobs alone", async () => {
    await untilNoWorkers()
    await laptop.run('muster down --yes')
    expect(await listInstances({ site })).toEqual([])
    expect(await pool.run('condor_q -allusers -idle -af ClusterId | wc -l')).toBe('60\n')
  })
})
