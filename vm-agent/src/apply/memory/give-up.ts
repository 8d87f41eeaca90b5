import { JOIN_FILE } from '@muster/contexts/join/join-section.ts'
import type { Plan } from '@muster/contexts/plan/plan.ts'
import { addressOf } from '@muster/contexts/resources/resource.ts'
import type { Finding, HandlerWarning } from '../handlers/handler.ts'
import type { Machine } from '../machine.ts'
import type { EffectTrace, MadeResource, Trace } from './machine-memory.ts'
import type { MemoryDraft } from './memory-draft.ts'
import type { Release } from './release.ts'
import { releaseAccount, releaseGroup, releasePassword } from './release-account.ts'
import { releaseEntry, releaseLines } from './release-path.ts'
import { wishOf } from './remember-change.ts'

/** Stopping a service may take as long as its own stop limit, 90 s by default. */
const EFFECT_TIMEOUT_MS = 120_000

/** Services before their files, keys and passwords before their accounts, accounts before their groups. */
const ORDER: Readonly<Record<MadeResource['kind'], number>> = {
  service: 0,
  swap: 1,
  'ssh-key': 2,
  password: 3,
  user: 4,
  group: 5,
  file: 6,
  edit: 6,
  link: 6,
  hostname: 6,
  sysctl: 6,
  directory: 7,
  command: 9,
  script: 9,
}
/** A service that ran before has to read its old configuration again, when that is back. */
const AFTER_FILES = 8

/** Resources of earlier contexts that this plan does not name, in the order of their removal. */
export function resourcesToGiveUp(memory: MemoryDraft, plan: Plan): readonly MadeResource[] {
  const wanted = new Map(plan.resources.map((resource) => [addressOf(resource), resource]))
  const unnamed = [...memory.resources.values()].filter((made) => {
    const resource = wanted.get(made.address)
    if (resource?.kind !== made.kind) return !made.traces.some((trace) => trace.of === 'account' && trace.isLocked)
    const isProgram = made.kind === 'script' || made.kind === 'command'
    return isProgram && memory.context?.digest !== plan.contextDigest && made.wish !== wishOf(resource, memory)
  })
  return unnamed.toReversed().toSorted((left, right) => rankOf(left) - rankOf(right) || depthOf(right) - depthOf(left))
}

function rankOf({ kind, traces }: MadeResource): number {
  const isOnlyRestarted = kind === 'service' && traces.every((trace) => trace.of === 'effect' && isRestart(trace))
  return isOnlyRestarted ? AFTER_FILES : ORDER[kind]
}

function isRestart({ undo }: EffectTrace): boolean {
  return undo.every((argv) => argv.includes('try-restart') || argv.includes('try-reload-or-restart'))
}

function depthOf({ kind, address }: MadeResource): number {
  return kind === 'directory' ? address.split('/').length : 0
}

/**
 * Returns the changes that remove a resource from this machine. Reads only; `perform` makes the changes and forgets the resource,
 * so it is to be called also when there is no change to make.
 */
export async function inspectGivenUp(made: MadeResource, machine: Machine): Promise<Finding> {
  if (made.kind === 'script' || made.kind === 'command') return forgetRun(made)
  if (made.address === `path:${JOIN_FILE}`) return staysMember(made)
  const releases: Release[] = []
  for (const trace of made.traces.toReversed())
    if (trace.of !== 'effect') releases.push(await releaseOf(trace, made, machine))
  const stays = releases.flatMap((release) => release.stays ?? [])
  // Somebody else's setting is theirs on the running system too.
  if (stays.length === 0) releases.unshift(...made.traces.toReversed().flatMap(releaseEffect))
  const notes = releases.flatMap((release) => release.note ?? [])
  const performs = releases.flatMap((release) => release.perform ?? [])
  const left = releases.flatMap((release) => release.after ?? [])
  return {
    action: performs.length === 0 ? 'none' : 'remove',
    undo: made.traces.some((trace) => trace.of === 'effect') ? 'best-effort' : 'exact',
    notes,
    warnings: stays.map((reason) => ({ code: 'kept', message: `stays: ${reason}` })),
    async perform(target) {
      const warnings: HandlerWarning[] = []
      for (const perform of performs) warnings.push(...((await perform(target))?.warnings ?? []))
      forget(made, target, left)
      return { warnings }
    },
  }
}

function forget(made: MadeResource, { memory }: Machine, left: readonly Trace[]): void {
  if (left.length === 0) memory.resources.delete(made.address)
  else memory.resources.set(made.address, { ...made, traces: [...left] })
}

function releaseOf(trace: Exclude<Trace, EffectTrace>, made: MadeResource, machine: Machine): Promise<Release> {
  switch (trace.of) {
    case 'entry':
      return releaseEntry(trace, made.kind, machine)
    case 'lines':
      return releaseLines(trace, machine)
    case 'account':
      return releaseAccount(trace, machine)
    case 'password':
      return releasePassword(trace, machine)
    case 'group':
      return releaseGroup(trace, machine)
  }
}

function releaseEffect(trace: Trace): readonly Release[] {
  if (trace.of !== 'effect') return []
  const { what, done, undo } = trace
  const release: Release = {
    async perform(target) {
      const isDone = await target.effect({ what: `${what}, given up`, undo: done }, async () => {
        let isEach = true
        for (const [program = '', ...rest] of undo) {
          const call = { argv: [program, ...rest], timeoutMs: EFFECT_TIMEOUT_MS, isWaiting: true } as const
          isEach = (await target.runTool(call)).exitCode === 0 && isEach
        }
        return isEach
      })
      if (isDone !== false) return undefined
      return { warnings: [{ code: 'not-given-up', message: `${what}: could not be taken back` }] }
    },
  }
  return [release]
}

/**
 * Membership comes with the machine, mostly in its user-data, and the next context may itself need values of the cluster:
 * the owner's context does not end it by saying nothing about it.
 */
function staysMember({ address }: MadeResource): Finding {
  const message = `stays, and the machine in its cluster; remove ${JOIN_FILE} to let it leave`
  return {
    action: 'none',
    warnings: [{ code: 'kept', message }],
    async perform({ memory }) {
      memory.resources.delete(address)
      return undefined
    },
  }
}

/** The effects of a program are unknown; it runs again if its context comes back. */
function forgetRun({ address }: MadeResource): Finding {
  return {
    action: 'none',
    undo: 'none',
    warnings: [{ code: 'kept', message: 'was run by the earlier context; what it did stays' }],
    async perform({ memory, forgetRun }) {
      memory.resources.delete(address)
      forgetRun(address)
      return undefined
    },
  }
}
