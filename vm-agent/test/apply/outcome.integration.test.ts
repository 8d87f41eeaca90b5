import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import type { Probe, Resource } from '@muster/contexts/resources/resource.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { readUsage } from '../../src/apply/state/saved-usage.ts'
import { applyAs, applyResources, applyText, depsFor, ORIGIN, previewResources, undoApply } from './apply-fixture.ts'
import { fillTree, makeTree, temporaryDirectory } from './tree-fixture.ts'

const LIVE = { isLive: true, isRoot: true }

function check(probe: Probe, timeoutSeconds = 1): Resource {
  return { kind: 'check', name: 'it', probe, timeoutSeconds, hint: 'Look.', origin: ORIGIN }
}

/** Serves these statuses in turn, and the last one from then on. @returns its port */
async function serve(...statuses: number[]): Promise<number> {
  const server = createServer((_, response) =>
    response.writeHead((statuses.length > 1 ? statuses.shift() : statuses[0]) ?? 500).end(),
  )
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

describe('a check', () => {
  test('is repeated until it passes, and leaves nothing to remove', async () => {
    const [deps, port] = [depsFor(makeTree()), await serve(503, 302)]
    const applied = await applyAs(deps, 'a', [check({ type: 'http', url: `http://127.0.0.1:${port}/` }, 60)], LIVE)
    expect(applied).toMatchObject({ changed: ['check check:it'], warnings: [] })
    expect((await applyAs(deps, 'b', [], LIVE)).changes).toEqual([])
  })

  test('reports its real error, not the last attempt that was cut short', async () => {
    const marker = `${makeTree()}/tried`
    const command = `test -e ${marker} && exec sleep 60; touch ${marker}; exit 7`
    const { warnings } = await applyAs(depsFor(makeTree()), 'a', [check({ type: 'command', command }, 3)], LIVE)
    expect(warnings).toMatchObject([{ code: 'check-failed', message: expect.stringContaining('code 7') }])
  })

  test('gets more time on a slow machine', async () => {
    const deps = depsFor(makeTree(), { clock: { ...systemClock, timeoutFactor: 50 } })
    const url = `http://127.0.0.1:${await serve(503, 200)}/`
    expect((await applyResources(deps, [check({ type: 'http', url })], LIVE)).warnings).toEqual([])
  })

  test('that does not pass says why, and what to do', async () => {
    const url = `http://127.0.0.1:${await serve(404)}/`
    const { warnings } = await applyResources(depsFor(makeTree()), [check({ type: 'http', url })], LIVE)
    expect(warnings).toMatchObject([
      { code: 'check-failed', message: expect.stringMatching(/status 404$/), hint: 'Look.' },
    ])
  })

  test('runs its command outside any argument list, and keeps the output out of its message', async () => {
    const command = 'cat /proc/$$/cmdline; echo private; exit 7 # hunter2'
    const { warnings, runs } = await applyResources(depsFor(makeTree()), [check({ type: 'command', command })], LIVE)
    expect(warnings[0]?.message).toContain('its command exited with code 7')
    expect(warnings[0]?.message).not.toContain('private')
    expect(readFileSync(runs[0]?.outputPath ?? '', 'utf8')).toMatch(/^(?!.*hunter2).*private\n$/)
  })

  test('is listed but never run by a preview, nor for a tree', async () => {
    const [deps, trace] = [depsFor(makeTree()), join(temporaryDirectory(), 'ran')]
    const checks = [check({ type: 'command', command: `touch ${trace}` })]
    expect((await previewResources(deps, checks, LIVE)).actions).toEqual(['check'])
    const { summary, skipped } = await applyText(deps, `[checks]\nit = command: touch ${trace}\n`, { isStrict: true })
    expect([summary.outcome, skipped.map(({ address }) => address)]).toEqual(['applied', ['check:it']])
    expect(existsSync(trace)).toBe(false)
    await applyResources(deps, checks, LIVE)
    expect(existsSync(trace)).toBe(true)
  })
})

test('a context with an error stays partly applied, although nothing is left to change', async () => {
  const [deps, text] = [
    depsFor(makeTree()),
    '[amiconfig]\nplugins=hostname\n[hostname]\nhostname=a\n[checks]\nit = ?\n',
  ]
  expect((await applyText(deps, text)).summary).toMatchObject({ outcome: 'partial', notDone: 1 })
  expect((await applyText(deps, text)).summary).toMatchObject({ outcome: 'partial', changes: 0, notDone: 1 })
})

test('the usage follows the current context and the public address', async () => {
  const root = makeTree()
  const deps = depsFor(root)
  const { usage } = await applyText(deps, '[usage]\nlogin = ssh ada@{{self.address}}\n')
  expect(usage).toEqual([{ label: 'login', text: 'ssh ada@ADDRESS' }])
  await applyText(deps, '[cernvm]\nshell=/bin/sh\n')
  expect(await readUsage(deps)).toEqual([])
  await undoApply(deps)
  const metadata = { ds: { 'meta-data': { 'public-ipv4': '203.0.113.5' } } }
  fillTree(root, { 'run/cloud-init/instance-data.json': JSON.stringify(metadata) })
  expect(await readUsage(deps)).toEqual([{ label: 'login', text: 'ssh ada@203.0.113.5' }])
})

test("a slow command's output counts as progress, and stays private", async () => {
  let now = 0
  const deps = depsFor('/', { clock: { ...systemClock, monotonic: () => (now += 60_000) } })
  const command: Resource = {
    kind: 'command',
    name: 'build',
    argv: ['/bin/echo', 'private'],
    completion: { oncePer: 'context' },
    timeoutSeconds: 60,
    onFailure: 'continue',
    origin: ORIGIN,
  }
  expect((await applyResources(deps, [command], LIVE)).details).toContain('still running, with 1 line of output')
})
