import { randomUUID } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { OwnedMachine } from '@muster/protocol/orders/owned-machine.ts'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { type Person, signUp } from '../running/account.ts'
import { type Machine, startMachine } from '../running/agent.ts'
import { proposalOf } from '../running/claim.ts'
import { startCoordinator } from '../running/coordinator.ts'
import { ownByPin, planAndApply } from '../running/own.ts'
import { copyTree } from '../trees/debian-tree.ts'
import { until } from '../until.ts'

/** Programs start sequentially, and the test host may be busy. */
vi.setConfig({ testTimeout: 90_000 })

const stops: (() => Promise<void> | void)[] = []
afterEach(async () => {
  for (let stop = stops.pop(); stop !== undefined; stop = stops.pop()) await stop()
})

/** A context whose second change is a script that outlasts any test. A marker identifies its processes. */
function contextWith(scriptStart: string) {
  const marker = `muster-${randomUUID()}`
  const script = `#!/bin/bash\n${scriptStart}\n(exec -a ${marker} sleep 100000)\nexit 0\n`
  return { fingerprint: marker, text: `${script}\n[amiconfig]\nplugins=hostname\n[hostname]\nhostname=paired\n` }
}

function processesOf(marker: string): readonly string[] {
  return readdirSync('/proc').filter((name) => {
    try {
      return /^\d+$/.test(name) && readFileSync(`/proc/${name}/cmdline`, 'latin1').startsWith(marker)
    } catch {
      return false
    }
  })
}

interface Scene {
  readonly person: Person
  readonly machine: Machine
  readonly owned: OwnedMachine
  readonly url: string
  readonly hostname: () => string
}

/** A machine with an owner. */
async function pairedScene(): Promise<Scene> {
  const coordinator = await startCoordinator()
  stops.push(() => coordinator.stop())
  const person = await signUp(coordinator.url)
  const tree = await copyTree()
  stops.push(() => tree.remove())
  const machine = startMachine(coordinator.url, tree.root)
  stops.push(() => machine.stop())
  const owned = await ownByPin(person, await machine.pin())
  const hostname = () => readFileSync(join(tree.root, 'etc/hostname'), 'utf8').trim()
  return { person, machine, owned, url: coordinator.url, hostname }
}

/** Starts applying the context and waits until its script is running. */
async function applyUntilScriptRuns(
  { owned, hostname }: Scene,
  { fingerprint: marker, text }: ReturnType<typeof contextWith>,
) {
  const finished = planAndApply(owned, proposalOf('long', text))
  finished.catch(() => undefined)
  await until('the script to run', () => (processesOf(marker).length > 0 ? true : undefined))
  expect(hostname()).toBe('paired')
  return { finished }
}

describe('SIGTERM during an apply', { tags: ['trees'] }, () => {
  test('stops the script, rolls back, reports the result and exits 0', async () => {
    const scene = await pairedScene()
    const { machine, person, hostname } = scene
    const before = hostname()
    const context = contextWith('')
    const apply = await applyUntilScriptRuns(scene, context)
    machine.program.child.kill('SIGTERM')
    const finished = await apply.finished
    expect(finished.summary).toMatchObject({ outcome: 'rolled-back', errorCode: 'aborted' })
    expect(finished.report.join('\n')).toContain('the apply was canceled')
    expect((await machine.program.ended).code).toBe(0)
    expect(hostname()).toBe(before)
    expect(processesOf(context.fingerprint)).toEqual([])
    expect(machine.console()).toMatch(
      /The agent is stopping[\s\S]*roll back[\s\S]*Last apply: [\s\S]*The agent has stopped/,
    )
    const [listed] = (await person.api.machines.list()).items
    expect(listed?.status).toMatchObject({ state: 'failed', lastApply: { outcome: 'rolled-back' } })
  })

  test('sent twice exits immediately and leaves no process, and the next start rolls back the apply', async () => {
    const scene = await pairedScene()
    const { machine, url, hostname } = scene
    const before = hostname()
    // The script ignores SIGTERM, so the agent can exit only if it does not wait for it.
    const context = contextWith("trap '' TERM")
    await applyUntilScriptRuns(scene, context)
    machine.program.child.kill('SIGTERM')
    await machine.shows(/The agent is stopping/)
    machine.program.child.kill('SIGTERM')
    expect(await machine.program.ended).toMatchObject({ code: 1, signal: null })
    expect(hostname()).toBe('paired')
    await until('the script to be gone', () => (processesOf(context.fingerprint).length === 0 ? true : undefined))
    const next = startMachine(url, machine.root)
    stops.push(() => next.stop())
    await next.shows(/An interrupted apply was rolled back/)
    expect(hostname()).toBe(before)
    expect(existsSync(join(machine.root, 'var/lib/muster/journal'))).toBe(true)
    expect(readdirSync(join(machine.root, 'var/lib/muster/journal'))).toEqual([])
  })
})
