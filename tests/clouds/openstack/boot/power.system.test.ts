import { expect, test } from 'vitest'
import { until } from '../../../until.ts'
import { type OpenstackRequest, signIn } from '../request.ts'
import { openMember } from './member.ts'

const TIMEOUT_MS = 3 * 3_600_000
const SLOW = { timeoutMs: 30 * 60_000, everyMs: 5000 }
/** Completes only when it finds its checkpoint, which takes a while to save. */
const JOB = `[ ! -e checkpoint ] || exec cp checkpoint result
trap "sleep 3; echo saved >checkpoint; exit 0" TERM; cat /proc/self/cgroup >started; sleep 9000`

interface Server {
  readonly id: string
  readonly status: string
}

test(
  'an idle head is shelved and ssh wakes it, and a job continues from its checkpoint after its worker is stopped',
  async () => {
    await using stack = new AsyncDisposableStack()
    const { site, laptop } = await openMember(stack)
    const run = async (command: string) => {
      process.stdout.write(`$ ${command}\n`)
      const program = laptop.start(`export MUSTER_TIMEOUT_FACTOR=10; exec 2>&1; ${command}`)
      program.child.stdout?.on('data', (text) => process.stdout.write(text))
      const { code, stdout } = await program.ended
      expect(code, command).toBe(0)
      return stdout
    }
    const awaitFile = (name: string) =>
      run(`timeout 1800 ssh lab 'until [ -s ${name} ]; do sleep 5; done; cat ${name}'`)
    const path = `/servers/detail?all_tenants=1&project_id=${site.project}`
    // The test outlasts a Keystone token, which expires after an hour.
    const admin: OpenstackRequest = async (...request) => (await signIn())(...request)
    /** The newest comes first. */
    const servers = async () => (await admin<{ servers: Server[] }>('compute', 'GET', path)).servers
    const before = await site.inventory()

    await run(`muster up --cpus 1 --max-workers 1 --init
      sed -i -E 's/sizeGiB: [0-9]+/sizeGiB: 10/' lab.yaml; echo 'sleepAfter: 1m' >> lab.yaml
      muster up --yes; ssh lab touch thesis`)
    // The head stays awake until the early worker has applied its context and then been idle for five minutes.
    await until('only the gateway and the head', async () => (await servers()).length === 2 || undefined, SLOW)
    await until(
      'a shelved head',
      async () => (await servers()).find(({ status }) => status === 'SHELVED_OFFLOADED'),
      SLOW,
    )
    expect.soft(await run('muster status')).toContain('asleep')
    const submit = `ssh lab 'ls thesis && sbatch' <<'JOB'\n#!/bin/sh\n${JOB}\nJOB`
    expect(await run(submit)).toMatch(/waking.*thesis.*Submitted batch job/is)

    expect.soft(await awaitFile('started')).toContain('slurmstepd.scope')
    await admin('compute', 'POST', `/servers/${(await servers())[0]?.id}/action`, { 'os-stop': null })
    await awaitFile('checkpoint')
    expect(await run('ssh lab scontrol show job')).toContain('Restarts=1')
    expect(await awaitFile('result')).toContain('saved')

    await run('muster down --yes; muster volume delete lab.home --cloud openstack --yes --delete-data')
    expect(await site.inventory()).toEqual(before)
  },
  TIMEOUT_MS,
)
