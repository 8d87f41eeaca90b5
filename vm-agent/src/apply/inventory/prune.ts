import { JOIN_FILE } from '@muster/contexts/join/join-section.ts'
import type { Plan } from '@muster/contexts/plan/plan.ts'
import { addressOf, UNDO_BY_KIND } from '@muster/contexts/resources/resource.ts'
import type { Finding, HandlerWarning } from '../handlers/handler.ts'
import { isRestart } from '../journal/undo.ts'
import { isUnattended, type TargetMachine } from '../machine.ts'
import { releaseUnitFile } from '../openings/units.ts'
import { findReferrer } from '../scripts/file-references.ts'
import { findProtectionOf, formatProtection, hardensSystem, isProtection } from '../services/protections.ts'
import { readSshPorts } from '../services/ssh-ports.ts'
import { unitName } from '../services/unit-files.ts'
import { contextKey } from '../state/applied-contexts.ts'
import { KEPT } from '../state/run-state.ts'
import { controlsAccess } from '../updates/access.ts'
import type { EffectTrace, GroupTrace, ManagedResource, PackagesTrace, Trace } from './inventory.ts'
import { specDigestOf } from './record-change.ts'
import type { Release } from './release.ts'
import { releaseAccount, releasePassword } from './release-account.ts'
import { releaseEntry, releaseLines } from './release-path.ts'

/** Timeout for undoing an effect. It exceeds systemd's default stop timeout of 90 s. */
const EFFECT_TIMEOUT_MS = 120_000
/** The exit code of systemctl if a unit's file has left already, so that there is nothing to restart or stop. */
const UNIT_NOT_FOUND = 5

/**
 * Removal order: services before their files, and keys and passwords before their accounts.
 */
const ORDER: Readonly<Record<ManagedResource['kind'], number>> = {
  port: 0,
  service: 0,
  swap: 1,
  'ssh-key': 2,
  sudo: 2,
  password: 3,
  user: 4,
  group: 5,
  file: 6,
  edit: 6,
  append: 5,
  link: 6,
  timezone: 6,
  hostname: 6,
  sysctl: 6,
  directory: 7,
  mount: 8,
  volume: 8,
  'cloud-init': 9,
  package: 8,
  repository: 9,
  restart: 9,
  check: 9,
  command: 9,
  script: 9,
}
/** Rank of a service that was already running. It is restarted after its old configuration has been restored. */
const AFTER_FILES = 8
/** Rank of a unit's file. The unit is stopped while its account and its other files still exist. */
const UNIT_FILES = 1

/** Returns the resources of earlier contexts that this plan no longer declares, in removal order. */
export function resourcesToPrune(machine: TargetMachine, plan: Plan): readonly ManagedResource[] {
  const { inventory } = machine
  const desired = new Map(plan.resources.map((resource) => [addressOf(resource), resource]))
  const unnamed = [...inventory.resources.values()].filter((managed) => {
    if (machine.runState.has(KEPT + managed.address)) return false
    const resource = desired.get(managed.address)
    if (resource?.kind !== managed.kind)
      return !managed.traces.some((trace) => trace.of === 'account' && trace.isLocked)
    const isProgram = (managed.kind === 'script' || managed.kind === 'command') && !isUpdate(machine)
    // An account that was there before loses the groups and settings that the new context no longer gives it.
    const isAdopted = managed.traces.some((trace) => trace.of === 'account' && trace.before !== null)
    return (
      (isProgram || isAdopted) &&
      inventory.context?.digest !== plan.contextDigest &&
      managed.specDigest !== specDigestOf(resource, inventory)
    )
  })
  return unnamed.toReversed().toSorted((left, right) => rankOf(left) - rankOf(right) || depthOf(right) - depthOf(left))
}

/** Whether the machine gets another version of its context, rather than leaving it. */
function isUpdate({ inventory, setting }: TargetMachine): boolean {
  return inventory.context !== undefined && contextKey(inventory.context) === setting.contextKey
}

function rankOf(managed: ManagedResource): number {
  const { kind, traces } = managed
  if (unitDefinedBy(managed) !== undefined) return UNIT_FILES
  const isOnlyRestarted = kind === 'service' && traces.every((trace) => trace.of === 'effect' && isRestart(trace))
  return isOnlyRestarted ? AFTER_FILES : ORDER[kind]
}

function depthOf({ kind, address }: ManagedResource): number {
  return kind === 'directory' ? address.split('/').length : 0
}

/**
 * Returns the changes that remove a resource from this machine, without making them. Always call `perform`, even if the
 * action is `none`, because it also removes the resource from the inventory.
 */
export async function inspectPruned(managed: ManagedResource, machine: TargetMachine): Promise<Finding> {
  if (UNDO_BY_KIND[managed.kind] === 'none') return forgetRun(managed)
  if (managed.address === `path:${JOIN_FILE}`) return staysMember(managed)
  const reason = await findReasonToKeep(managed, machine)
  if (reason !== undefined) return keep(managed, `kept: ${reason}`)
  const releases: Release[] = []
  for (const trace of managed.traces.toReversed())
    if (trace.of !== 'effect' && trace.of !== 'packages' && trace.of !== 'group')
      releases.push(await releaseOf(trace, managed, machine))
  const stays = releases.flatMap((release) => release.stays ?? [])
  // If someone else changed the files, leave the running system as it is too.
  if (stays.length === 0) releases.unshift(...managed.traces.toReversed().flatMap(releaseEffect))
  const unit = stays.length === 0 ? unitDefinedBy(managed) : undefined
  if (unit !== undefined) releases.unshift(...(await releaseUnitFile(unit, machine)))
  const notes = releases.flatMap((release) => release.note ?? [])
  const performs = releases.flatMap((release) => release.perform ?? [])
  const left = releases.flatMap((release) => release.after ?? [])
  return {
    action: performs.length === 0 ? 'none' : 'remove',
    undo: managed.traces.some((trace) => trace.of === 'effect') ? 'best-effort' : 'exact',
    notes,
    accountChanges: releases.flatMap((release) => release.accountChanges ?? []),
    warnings: stays.map((reason) => ({
      code: 'kept',
      message: `${performs.length === 0 ? 'kept' : 'removed only in part'}: ${reason}`,
    })),
    async perform(target) {
      const warnings: HandlerWarning[] = []
      for (const perform of performs) warnings.push(...((await perform(target))?.warnings ?? []))
      forget(managed, target, left)
      return { warnings }
    },
  }
}

/** Returns the unit whose file a context has created. Such a unit would keep running without its file. */
function unitDefinedBy({ kind, traces: [trace] }: ManagedResource): string | undefined {
  if (kind !== 'file' || trace?.of !== 'entry' || trace.before !== null) return undefined
  return /^\/(?:etc|usr\/local\/lib|usr\/lib|lib)\/systemd\/system\/(\w[\w@.:-]*\.(?:service|socket|timer|path))$/.exec(
    trace.path,
  )?.[1]
}

function forget(managed: ManagedResource, { inventory }: TargetMachine, left: readonly Trace[]): void {
  if (left.length === 0) inventory.resources.delete(managed.address)
  else inventory.resources.set(managed.address, { ...managed, traces: [...left] })
}

function releaseOf(
  trace: Exclude<Trace, EffectTrace | PackagesTrace | GroupTrace>,
  managed: ManagedResource,
  machine: TargetMachine,
): Promise<Release> {
  switch (trace.of) {
    case 'entry':
      return releaseEntry(trace, managed.kind, machine)
    case 'lines':
      return releaseLines(trace, machine, /^ssh-key:[^:]+:(.+)/.exec(managed.address)?.[1])
    case 'account':
      return releaseAccount(trace, machine)
    case 'password':
      return releasePassword(trace, machine)
  }
}

function releaseEffect(trace: Trace): readonly Release[] {
  if (trace.of !== 'effect') return []
  const { what, done, undo } = trace
  const release: Release = {
    async perform(target) {
      const isDone = await target.effect({ what: `${what}, removed`, undo: done }, async () => {
        let isEach = true
        for (const [program = '', ...rest] of undo) {
          const call = { argv: [program, ...rest], timeoutMs: EFFECT_TIMEOUT_MS, isWaiting: true } as const
          const { exitCode } = await target.runTool(call)
          isEach &&= exitCode === 0 || (program === 'systemctl' && exitCode === UNIT_NOT_FOUND)
        }
        return isEach
      })
      if (isDone !== false) return undefined
      return { warnings: [{ code: 'not-removed', message: `${what}: could not be reverted` }] }
    },
  }
  return [release]
}

/**
 * Membership usually comes from user-data, and the next context may need cluster values. So a context that omits the
 * join file does not make the machine leave.
 */
function staysMember(managed: ManagedResource): Finding {
  const message = `kept so that the machine stays in its cluster; to leave the cluster, remove ${JOIN_FILE}`
  return keep(managed, message)
}

/** Returns why a resource stays although no context declares it; undefined if it is removed. */
async function findReasonToKeep({ kind, address, traces }: ManagedResource, machine: TargetMachine) {
  const { tree } = machine
  const isSettings = ['file', 'edit', 'append', 'link'].includes(kind) && !controlsAccess({ kind, address })
  const path = isSettings ? traces.find((trace) => 'path' in trace)?.path : undefined
  // An update that drops a protection's file is how its owner removes that file.
  if (path !== undefined && !isUpdate(machine) && !isUnattended(machine.setting)) {
    const protection = await findProtectionOf(tree, path)
    if (protection !== undefined) return `it configures ${protection}, which protects the machine`
    if (await hardensSystem(path, traces, machine)) return 'it hardens the kernel or the rules for passwords'
  }
  const referrer = kind === 'file' && path !== undefined ? await findReferrer(path, machine) : undefined
  if (referrer !== undefined) return `a script has made ${referrer} refer to it; remove both or neither`
  const name = address.slice(kind.length + 1)
  if (kind === 'package') return 'it stays installed, with its configuration and data'
  if (kind === 'group') return 'files may belong to it, so it keeps its ID'
  if (kind === 'port' && (await readSshPorts(tree)).some((port) => name === `${port}` || name === `${port}/tcp`))
    return 'ssh needs this port'
  const isStarted = kind === 'service' && traces.some((trace) => trace.of !== 'effect' || !isRestart(trace))
  return isStarted && (await isProtection(tree, unitName(name))) ? formatProtection(unitName(name)) : undefined
}

/** Leaves a resource on the machine, and only removes it from the inventory. */
function keep({ address }: ManagedResource, message: string): Finding {
  return {
    action: 'none',
    warnings: [{ code: 'kept', message }],
    async perform({ inventory }) {
      inventory.resources.delete(address)
      return undefined
    },
  }
}

/** Only a program's openings are known, and those are closed separately. */
function forgetRun({ address }: ManagedResource): Finding {
  return {
    action: 'none',
    undo: 'none',
    warnings: [
      {
        code: 'kept',
        message: 'was run by the previous context; the files, software and settings that it has changed remain',
      },
    ],
    async perform({ inventory, forgetRun }) {
      inventory.resources.delete(address)
      forgetRun(address)
      return undefined
    },
  }
}
