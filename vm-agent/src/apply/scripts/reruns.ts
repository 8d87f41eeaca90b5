import { digestText } from '@muster/contexts/context/digest.ts'
import { formatProgramAddress } from '@muster/contexts/resources/program-name.ts'
import type { Resource } from '@muster/contexts/resources/resource.ts'
import { decisionOn, type Prompt } from '@muster/protocol/wire/orders/order-messages.ts'
import type { TargetMachine } from '../machine.ts'
import { openingKey } from '../openings/opening.ts'
import { formatNames } from '../packages/package-manager.ts'
import { hasRun, type OwnerScript, ownerScriptOf, type ProgramResource } from './owner-script.ts'
import { type PastRun, UNKNOWN_DECLARATIONS } from './past-run.ts'
import { findPredecessor, runsOf } from './past-runs.ts'
import { compareInputs } from './script-inputs.ts'

/** Why a script needs the owner's consent to run. */
interface Rerun {
  readonly prompt: Prompt
  /** Whether the machine lacks something of its context without it. */
  readonly isNeeded: boolean
  /** The names of the files that it has edited, and that this apply writes without those edits. */
  readonly rewritten?: string
}

/** Whether this apply runs a program. */
export function willRun(program: ProgramResource, machine: TargetMachine): boolean {
  if (hasRun(program, machine)) return false
  const script = ownerScriptOf(program, machine)
  const rerun = script && findRerun(script, machine)
  return rerun === undefined || decisionOn(rerun.prompt, machine.setting.decisions) === true
}

/**
 * Returns undefined if a script has never started on this machine, or may be repeated.
 * @param resources - of the plan, for a prompt that names the changed files
 */
export function findRerun(
  script: OwnerScript,
  machine: TargetMachine,
  resources?: readonly Resource[],
): Rerun | undefined {
  const { address, key, isRepeatable } = script
  if (isRepeatable || machine.setting.isUserData) return undefined
  const runs = runsOf(script, machine)
  const name = formatScript(address)
  const because = (text: string, isNeeded: boolean): Rerun => ({
    prompt: { kind: 'rerun', subject: address, text },
    isNeeded,
  })
  const last = runs.at(-1)
  if (last === undefined) {
    const earlier = findPredecessor(script, machine)
    if (earlier === undefined) return undefined
    const text = `${name} may be a new version of a script that ran on this machine before (${formatScript(earlier.address)}).`
    return withLostEdits(because(text, true), earlier, machine)
  }
  const same = runs.findLast((run) => run.key === key)
  if (same === undefined) {
    const files = resources === undefined ? [] : compareInputs(script, resources, machine)(last)
    const rerun = because(`${name} ran on this machine before, and ${formatChange(script, last, files)}.`, true)
    return withLostEdits(rerun, runs.findLast(({ result }) => result !== 'declined') ?? last, machine)
  }
  if (runs.slice(runs.indexOf(same)).some((run) => run.key !== key && run.result !== 'declined'))
    return because(`${name} has since run in another version, whose changes remain.`, true)
  if (same.result === 'started') return because(`${name} was interrupted the last time.`, true)
  // The version in which it failed stays partly applied, but the failure does not block later versions.
  if (same.result === 'failed')
    return because(`${name} failed the last time.`, same.declared.context === machine.setting.contextDigest)
  const isStopped = same.openings.some(
    (one) => one.type === 'programs' && machine.runState.get(openingKey(one)) !== 'open',
  )
  if (!isStopped) return because(`${name} ran on this machine before.`, false)
  return because(`${name} ran on this machine before, but its background programs have been stopped.`, true)
}

function formatChange({ address, text }: OwnerScript, last: PastRun, files: readonly string[]): string {
  const own = address.startsWith('cloud-init:') ? 'its settings' : 'its commands'
  if (last.declared.text === UNKNOWN_DECLARATIONS.text) return `${own} or the context's files have changed`
  if (last.declared.text !== digestText(text)) return `${own} have changed`
  if (files.length === 0) return 'the values that it reads have changed'
  return `${formatNames(files)} ${files.length === 1 ? 'has' : 'have'} changed`
}

function withLostEdits(rerun: Rerun, { edits }: PastRun, { inventory }: TargetMachine): Rerun {
  const lost = edits.filter(({ address, specDigest, result }) => {
    const file = inventory.resources.get(address)
    return result?.content !== undefined && file !== undefined && file.specDigest !== specDigest
  })
  if (lost.length === 0) return rerun
  const rewritten = formatNames(lost.map(({ address }) => address.replace(/^path:/, '')))
  const text = `${rerun.prompt.text} Unless it runs, its edits are missing from ${rewritten}.`
  return { ...rerun, rewritten, prompt: { ...rerun.prompt, text } }
}

/** Formats a script's address as its author would name it, such as `runcmd`. */
function formatScript(address: string): string {
  if (/^script:(?:before|after)$/.test(address)) return "The context's script"
  return formatProgramAddress(address).replace(/^(?:script|cloud-init):/, '')
}
