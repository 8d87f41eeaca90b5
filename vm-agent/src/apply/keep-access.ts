import { isDeepStrictEqual } from 'node:util'
import type { Plan } from '@muster/contexts/plan/plan.ts'
import type { Change } from '@muster/contexts/resources/change.ts'
import type { ResourceKind } from '@muster/contexts/resources/resource.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { daysSinceEpoch, passwordHashOf } from './accounts/account-edits.ts'
import { findGroupId, readAccountFiles } from './accounts/account-files.ts'
import { entriesOf } from './accounts/account-lines.ts'
import { type Access, readAccess } from './accounts/administrators.ts'
import { isLocked } from './accounts/password-hash.ts'
import { PAM_FILES } from './accounts/second-factor.ts'
import { createPreviewMachine, type RecordingMachine, type Step } from './create-machine.ts'
import { executeResource } from './execute-resource.ts'
import { newExecution, shownAddress } from './execution.ts'
import { mayBeDeclared } from './inventory/incomplete-plan.ts'
import { loadPriorState } from './inventory/prior-state.ts'
import { resourcesToPrune } from './inventory/prune.ts'
import { prune } from './inventory/remove-resources.ts'
import { type ApplySetting, isUnattended, type TargetMachine } from './machine.ts'
import { unlessUnreadable } from './openings/opening.ts'
import { planClosing, planReopening } from './openings/reconcile-openings.ts'
import { type PlanRun, startRun } from './plan-run.ts'
import {
  chooseHardening,
  findFirstFile,
  formatHardening,
  type Hardening,
  KEPT_DROP_IN,
  type KeptLine,
  listConfinedGroups,
  readHardening,
  readOtherSettings,
  relaxStepwise,
  writeHardening,
} from './services/ssh-hardening.ts'
import { restartSshd } from './services/sshd.ts'
import { matchesPattern, readSshdSettings, SSHD_CONFIG, type SshdSetting } from './services/sshd-config.ts'
import { KEPT, membersOf } from './state/run-state.ts'
import { isSwitch } from './updates/is-switch.ts'

/** The kinds that decide who can log in. */
const KINDS: readonly ResourceKind[] = ['group', 'user', 'password', 'ssh-key', 'sudo', 'file', 'edit', 'append']
/** Captures the account in an address. */
const OF_ACCOUNT = /^(?:user|account|login|password|ssh-key|sudo):([^:]+)/
const ROOT_PASSWORD = 'password:root'
/** The groups below it, such as `sudo` and `docker`, grant privileges. */
const FIRST_ORDINARY_GID = 1000
const PAM_FACTOR: KeptLine = { text: "PAM's second factor", condition: undefined }

/** Reports the restrictions on logins that cannot stay. */
function liftedChange(lifted: readonly KeptLine[]): Change {
  const summary = `sshd's restrictions on logins are lifted, because no administrator is known to get past them: ${formatHardening(lifted)}`
  return {
    action: 'update',
    address: 'ssh:logins',
    kind: 'edit',
    undo: 'exact',
    summary,
    notes: [],
    accountChanges: [summary],
  }
}

/**
 * Leaving a context keeps sshd as strict as it was, and keeps the context's administrators if there would be no other.
 * An update keeps only what an earlier leave has kept. Call it before the removals are planned.
 * @returns the last step of the apply, which lets the new context's settings for sshd override the kept ones
 */
export async function keepAccess(plan: Plan, machine: RecordingMachine, planRun: PlanRun): Promise<Step['run']> {
  const { setting, tree } = machine
  const { changes, warnings } = planRun.execution
  if (!setting.isLive || !setting.isRoot || isUnattended(setting) || (await readSshdSettings(tree)) === undefined)
    return async () => undefined
  const isLeaving = isSwitch(machine) && machine.inventory.context !== undefined
  let hardening = await readHardening(tree, isLeaving)
  const earlier = releaseKept(machine)
  let reverted = await readOtherSettings(tree)
  if (isLeaving || earlier.length > 0) {
    const mayKeep = (address: string) => isLeaving || earlier.includes(address)
    const { kept, result, lifted } = await chooseKept(machine, hardening, mayKeep, (...choice) =>
      rehearse(plan, setting, planRun, ...choice),
    )
    if (lifted.length > 0) changes.push(liftedChange(lifted))
    for (const [address, reason] of kept) {
      machine.setRunState(KEPT + address, 'kept')
      warnings.push({ address: shownAddress(address), code: 'kept', message: `kept: ${reason}` })
    }
    hardening = result.hardening
    reverted = result.reverted
    // Other steps restart sshd, which must not run without its hardening meanwhile.
    const interim = [...chooseHardening(hardening, reverted, reverted, plan), ...result.lines]
    if (isLeaving && result.file === KEPT_DROP_IN) await writeHardening(machine, KEPT_DROP_IN, interim)
  }
  return async (target) => {
    const { file, lines, isChanged } = await settleHardening(plan, target, hardening, reverted)
    const address = `path:${file}`
    const names = formatHardening(lines)
    if (names !== '' && isSwitch(target))
      warnings.push({ address, code: 'kept', message: `kept: it holds sshd's hardening: ${names}` })
    if (!isChanged) return
    const summary = `the hardening that sshd keeps from earlier contexts: ${names || 'none'}`
    changes.push({ action: 'update', address, kind: 'file', undo: 'exact', summary, notes: [] })
    await restartSshd(target)
  }
}

/** Lets the entries that an earlier leave has kept be removed again. @returns their addresses */
function releaseKept({ runState, forgetRun }: TargetMachine): readonly string[] {
  const keys = [...runState.keys()].filter((key) => key.startsWith(KEPT))
  for (const key of keys) forgetRun(key)
  return keys.map((key) => key.slice(KEPT.length))
}

async function settleHardening(
  plan: Plan,
  machine: TargetMachine,
  hardening: Hardening,
  reverted: readonly SshdSetting[],
) {
  const present = await readOtherSettings(machine.tree)
  const lines = chooseHardening(hardening, reverted, present, plan)
  const file = findFirstFile(present)
  let isChanged = false
  for (const path of [KEPT_DROP_IN, SSHD_CONFIG])
    if (await writeHardening(machine, path, path === file ? lines : [])) isChanged = true
  return { file, lines, isChanged }
}

type Rehearsal = Awaited<ReturnType<typeof rehearse>>

/** Returns the reason for each removal that must not happen, by its address, and the machine without those removals. */
async function chooseKept(
  { tree }: TargetMachine,
  hardening: Hardening,
  mayKeep: (address: string) => boolean,
  rehearseWith: (hardening: Hardening, kept: readonly string[]) => Promise<Rehearsal>,
) {
  const whole = await rehearseWith(hardening, [])
  const files = await readAccountFiles(tree)
  const isRootLocked = isLocked(passwordHashOf(files, 'root') ?? '')
  const keepsLock = isRootLocked && whole.unlocksRoot && mayKeep(ROOT_PASSWORD)
  const lock = keepsLock ? [[ROOT_PASSWORD, "root's password stays locked"] as const] : []
  const pam = whole.pruned
    .filter((address) => hardening.hasFactor && PAM_FILES.includes(pathOf(address)) && mayKeep(address))
    .map((address) => [address, "it may provide sshd's second factor"] as const)
  const confined = listConfinedGroups(whole.lines)
  const members = entriesOf(files.group ?? '')
    .map(([group = '']) => group)
    .filter((group) => confined.some((pattern) => matchesPattern(group, pattern)))
    .filter((group) => (findGroupId(files, group) ?? 0) >= FIRST_ORDINARY_GID && mayKeep(membersOf(group)))
    .map((group) => [membersOf(group), 'its members stay in it, because sshd restricts them'] as const)
  // If the context has shut everyone out, leaving it is the owner's way back in.
  const relaxed = relaxStepwise(hardening)
  const choices = [
    [hardening, [...lock, ...members, ...pam]] as const,
    ...relaxed.map((settings) => [settings, [...lock, ...members]] as const),
    ...relaxed.slice(-1).map((settings) => [settings, []] as const),
  ]
  for (const [settings, protections] of choices) {
    const { needed, result } = await findNeeded(mayKeep, (logins) => {
      const kept = [...protections.map(([address]) => address), ...logins]
      return settings === hardening && kept.length === 0 ? whole : rehearseWith(settings, kept)
    })
    if (result.remaining.length === 0) continue
    const reason = `nobody but ${printable(result.remaining.join(' and '))} could administer the machine over ssh. The first apply that finds another administrator withdraws this`
    const kept = new Map<string, string>([...protections, ...needed.map((address) => [address, reason] as const)])
    const isLifted = (line: KeptLine) => !result.lines.some((one) => isDeepStrictEqual(one, line))
    return {
      kept,
      result,
      lifted: settings === hardening ? [] : [...pam.slice(0, 1).map(() => PAM_FACTOR), ...whole.lines.filter(isLifted)],
    }
  }
  // The machine had no administrator, or the new context itself shuts them out.
  return { kept: new Map<string, string>(), result: whole, lifted: [] }
}

/**
 * Keeps what administrators would lose until one of them remains. One loss can hide another, as when a file of keys leaves
 * after the setting that names it.
 */
async function findNeeded(
  mayKeep: (address: string) => boolean,
  rehearseWith: (kept: readonly string[]) => Rehearsal | Promise<Rehearsal>,
) {
  const needed: string[] = []
  for (;;) {
    const result = await rehearseWith(needed)
    const more = result.losses.filter((address) => mayKeep(address) && !needed.includes(address))
    if (result.remaining.length > 0 || more.length === 0) return { needed, result }
    needed.push(...more)
  }
}

/**
 * Applies what concerns logins in memory. The new context's scripts do not run, so their logins count only later.
 * @returns the administrators who remain, and the addresses of the removals that take something from one
 */
async function rehearse(
  plan: Plan,
  setting: ApplySetting,
  { options }: PlanRun,
  hardening: Hardening,
  kept: readonly string[],
) {
  const machine = createPreviewMachine(setting, await loadPriorState(setting, { isPreview: true }))
  releaseKept(machine)
  for (const address of kept) machine.setRunState(KEPT + address, 'kept')
  const planRun = startRun(plan, newExecution(), { ...options, isStrict: false, canLeaveOut: true })
  const concernsLogins = ({ address }: Step) => !/^(?:service|programs|port):/.test(address)
  const closing = mayBeDeclared('script', options.incomplete) ? [] : planClosing(plan, machine, planRun.execution)
  const pruning = resourcesToPrune(machine, plan)
    .filter(({ kind }) => KINDS.includes(kind) && !mayBeDeclared(kind, options.incomplete))
    .map((managed) => ({ address: managed.address, run: () => prune(managed, machine, planRun) }))

  const today = daysSinceEpoch(setting.clock)
  const initial = await readAccess(machine.tree, today)
  const before = administratorsIn(initial)
  let access = initial
  const losses: string[] = []
  for (const { address, run } of [...closing.filter(concernsLogins), ...pruning]) {
    await run(machine)
    // A class may have hundreds of accounts, whose removal concerns no administrator.
    const account = OF_ACCOUNT.exec(address)?.[1]
    if (account !== undefined && !before.includes(account)) continue
    const next = await readAccess(machine.tree, today, before)
    const loses = (name: string) =>
      initial
        .get(name)
        ?.needed.some((part) => access.get(name)?.parts.includes(part) && !next.get(name)?.parts.includes(part))
    if (before.some(loses)) losses.push(address)
    access = next
  }
  const reverted = await readOtherSettings(machine.tree)
  const unlocksRoot = !isLocked(passwordHashOf(await readAccountFiles(machine.tree), 'root') ?? '')

  for (const resource of plan.resources.filter(({ kind }) => KINDS.includes(kind)))
    await unlessUnreadable(() => executeResource(resource, machine, planRun))
  for (const { run } of planReopening(plan, machine, planRun.execution).beforeScripts.filter(concernsLogins))
    await run(machine)
  const { file, lines } = await settleHardening(plan, machine, hardening, reverted)
  const remaining = findRemaining(initial, await readAccess(machine.tree, today), {
    lines,
    paths: kept.map(pathOf),
    hasFactor: hardening.hasFactor,
  })
  const pruned = [...closing, ...pruning].map(({ address }) => address)
  return { remaining, losses, pruned, unlocksRoot, hardening, reverted, file, lines }
}

/**
 * Returns the administrators who are known to get past the kept lines and files. The owner may connect from anywhere that has let some
 * administrator in so far.
 */
function findRemaining(
  before: ReadonlyMap<string, Access>,
  after: ReadonlyMap<string, Access>,
  { lines, paths, hasFactor }: { lines: readonly KeptLine[]; paths: readonly string[]; hasFactor: boolean },
): readonly string[] {
  const isKept = ({ path, keyword, value }: SshdSetting) =>
    paths.includes(path) || lines.some(({ text }) => text === `${keyword} ${value}`)
  const mayBeOwners = (condition: string) =>
    lines.some((line) => line.condition === condition) &&
    administratorsIn(before).some((name) => !before.get(name)?.blockedUnder.includes(condition))
  return [...after].flatMap(([name, { needed, doubts, lacksFactor, blockedUnder }]) => {
    const isDoubtful = doubts.some(isKept) || (hasFactor && lacksFactor) || blockedUnder.some(mayBeOwners)
    return needed.length > 0 && !isDoubtful ? name : []
  })
}

/** Returns the file of an address such as `path:/etc/motd` or `append:/etc/motd:1`. */
function pathOf(address: string): string {
  return address.split(':')[1] ?? ''
}

function administratorsIn(access: ReadonlyMap<string, Access>): readonly string[] {
  return [...access].flatMap(([name, { needed }]) => (needed.length > 0 ? name : []))
}
