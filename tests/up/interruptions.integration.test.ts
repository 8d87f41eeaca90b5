// @module-tag ssh
// @module-tag slow
import { chmodSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createCommandLine } from '../cli/harness/command-line.ts'
import { type HereOptions, hurriedClock } from '../cli/harness/in-process-cli.ts'
import { OPENSTACK_IMAGE } from '../clouds/fakes/openstack-compute.ts'
import { openstackUserVariables, startOpenstackServer } from '../clouds/fakes/openstack-server.ts'

/* What can get in the way of the first `up`, on a fake OpenStack. It boots nothing, so `up` ends at the first login. */

const UP = 'up --yes --copy-credentials'
const MAX_RUNS = 60
/** Every connection is intercepted. No packet leaves this machine. */
const SSH = `#!/bin/sh
case $1 in -V) exec /usr/bin/ssh "$@" ;; esac
echo 'Host key verification failed.' >&2
exit 255
`
/** The start of an executable for x86-64. These runs end before the upload. */
const ELF_HEADER = `\x7fELF${'\0'.repeat(14)}>\0`

/** Matches the requests that change something, except those for credentials and those like these earlier ones. */
function matchNewChange(targets: readonly string[]): RegExp {
  const earlier = targets.map(
    (target) =>
      `|${target
        .split(/[0-9a-f-]{36}/)
        .map(RegExp.escape)
        .join('[^/]+')}$`,
  )
  return new RegExp(`^(POST|PUT|DELETE) (?!/identity${earlier.join('')})`)
}

/** Like `hurriedClock`, but the pauses that it skips count toward timeouts. */
function createSkippingClock(): typeof hurriedClock {
  let skippedMs = 0
  return {
    ...hurriedClock,
    monotonic: () => hurriedClock.monotonic() + skippedMs,
    sleep(ms, signal) {
      if (ms <= 5000) skippedMs += ms
      return hurriedClock.sleep(ms, signal)
    },
  }
}

async function startProject() {
  const server = await startOpenstackServer()
  const cli = createCommandLine()
  onTestFinished(async () => {
    cli[Symbol.dispose]()
    await server.close()
  })
  // Without it, `up` would download one.
  server.images.splice(0, 1, { id: OPENSTACK_IMAGE, name: 'Debian 13', visibility: 'public' })
  for (const folder of ['bin', 'dist', 'config/openstack']) mkdirSync(join(cli.folder, folder), { recursive: true })
  chmodSync(cli.file('bin/ssh', SSH), 0o755)
  for (const name of ['muster-cloud-agent', 'muster-coordinator']) cli.file(`dist/${name}`, ELF_HEADER)
  const laptop = { USER: 'ada', PATH: `${cli.folder}/bin:/usr/bin:/bin`, MUSTER_PROGRAMS: join(cli.folder, 'dist') }
  const env = { ...laptop, MUSTER_IMAGE_MIRROR: server.url, ...openstackUserVariables(server) }
  const muster = (args: string, options: HereOptions = {}) =>
    cli.run(args.split(' '), { env, clock: createSkippingClock(), ...options })
  let nextChange: Promise<void> | undefined
  return {
    server,
    cli,
    laptop,
    muster,
    count: () => ({
      machines: server.machines().length,
      volumes: server.volumes.all().length,
      networkParts: server.networkParts().length,
      credentials: server.credentials.size,
    }),
    /** Presses Ctrl-C after each kind of change that a command makes, before it sees the response, and runs it again. */
    async interruptAtEachChange(args: string) {
      const interrupted: string[] = []
      while (interrupted.length < MAX_RUNS) {
        const keyboard = new AbortController()
        const run = muster(args, { signal: keyboard.signal })
        nextChange ??= server.failNext('silence', matchNewChange(interrupted))
        const ended = await Promise.race([nextChange, run])
        if (ended !== undefined) return { ...ended, interruptions: interrupted.length }
        nextChange = undefined
        interrupted.push(server.targets.at(-1) ?? '')
        keyboard.abort()
        expect((await run).stderr).not.toContain('error[')
      }
      throw new Error(`muster ${args} makes no progress`)
    },
  }
}

test('nothing is created without credentials, a choice of cloud, a yes, or enough quota', async () => {
  const { server, cli, laptop, muster, count } = await startProject()
  const before = count()
  expect((await muster(UP, { env: laptop })).stderr).toContain('No cloud credentials')
  expect((await muster('up --copy-credentials')).stderr).toContain('Use --yes')
  server.quota.instances = 1
  expect((await muster(UP)).stderr).toMatch(/1 of head.*0 machines/s)
  const entry = `{ auth: { auth_url: "${server.url}/identity/v3", username: alice, password: any, project_id: any } }`
  cli.file('config/openstack/clouds.yaml', `clouds: { north: ${entry}, south: ${entry} }`)
  expect((await muster(UP, { env: laptop })).stderr).toContain('several clouds: north, south')
  expect(count()).toEqual(before)
})

test('an intercepted first connection is refused, and down leaves nothing', async () => {
  const { muster, count } = await startProject()
  const before = count()
  expect((await muster(UP)).stderr).toMatch(/gateway-intercepted.*step: Waiting for the gateway.*muster down lab/s)
  expect(await muster('down lab --yes')).toMatchObject({ code: 0 })
  expect(count()).toEqual(before)
})

test('up and down carry on after an interruption at each change, duplicate nothing, and leave nothing', {
  timeout: 120_000,
}, async () => {
  const [undisturbed, { count, interruptAtEachChange }] = [await startProject(), await startProject()]
  const before = count()
  await undisturbed.muster(UP)
  const up = await interruptAtEachChange(UP)
  expect(up.stderr).toContain('gateway-intercepted')
  expect(up.interruptions).toBeGreaterThan(8)
  expect(count()).toEqual(undisturbed.count())
  const down = await interruptAtEachChange('down --yes')
  expect(down.code, down.stderr).toBe(0)
  expect(down.interruptions).toBeGreaterThan(3)
  expect(count()).toEqual(before)
})
